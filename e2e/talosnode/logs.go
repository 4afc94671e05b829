package talosnode

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/clock"
)

// ringLog holds the latest lines of a log, each with its line feed (Talos: runtime/logging/circular.go).
type ringLog []string

func (l *ringLog) add(text string) {
	const capacity = 5000 // about a megabyte
	*l = slices.AppendSeq(*l, strings.Lines(text))
	*l = (*l)[max(len(*l)-capacity, 0):]
}

// tail returns the last lines, or all of them for a negative count.
func (l *ringLog) tail(count int) string {
	if count < 0 || count > len(*l) {
		count = len(*l)
	}
	return strings.Join((*l)[len(*l)-count:], "")
}

// logLevel is a level of zap's console encoder, with its colour.
type logLevel struct {
	name   string
	colour int
}

var (
	levelDebug = logLevel{"DEBUG", 35}
	levelInfo  = logLevel{"INFO", 34}
	levelError = logLevel{"ERROR", 31}
)

// formatLevel uses the colour until Talos 1.13 (WithColoredLevels in runtime/v1alpha2/v1alpha2_controller.go).
func (s *system) formatLevel(level logLevel) string {
	if minor, _ := minorOf(s.version); minor >= 14 {
		return level.name
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", level.colour, level.name)
}

// logController adds a line to the log controller-runtime. The caller holds the lock.
func (s *system) logController(level logLevel, controller, message, failure string) {
	fields := fmt.Sprintf(`"component": "controller-runtime", "controller": %q`, controller)
	if failure != "" {
		fields += fmt.Sprintf(`, "error": %q`, failure)
	}
	s.controllerLog.add(fmt.Sprintf("%s %s %s {%s}\n", time.Now().UTC().Format("2006-01-02T15:04:05.000Z0700"), s.formatLevel(level), message, fields))
}

// logTask adds a message of a boot task to the log machined. Only in a container does it have a time
// (Talos: setupLogging and runTask in runtime/v1alpha1/v1alpha1_controller.go).
func (s *system) logTask(task, message string) {
	if s.node.cfg.Container != nil {
		message = time.Now().UTC().Format("2006/01/02 15:04:05 ") + message
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machinedLog.add(fmt.Sprintf("[talos] task %s (1/1): %s\n", task, strings.TrimSuffix(message, "\n")))
}

// restartControllers runs each failed controller again (cosi-project/runtime, pkg/controller/runtime/internal/rruntime/run.go).
// A read of the log stands in for the backoff, so that no test waits for it, and a new failure has been repeated already.
func (s *system) restartControllers() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.mu.Lock()
	failures, before := s.controllerFailures(), s.loggedFailures
	s.mu.Unlock()
	// The log cuts times to milliseconds, which must not put an attempt before the config that it is for.
	if len(failures)+len(before) == 0 || clock.Sleep(s.life, time.Millisecond) != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logAttempts(failures)
}

// logReady follows controllers/runtime/machine_status.go. The caller holds the lock.
func (s *system) logReady() {
	if !s.wasReady {
		s.wasReady = true
		s.logAttempts(s.controllerFailures())
		s.logController(levelInfo, "runtime.MachineStatusController", "machine is running and ready", "")
	}
}

// logAttempts logs the next attempt of each controller that fails, or has failed. The caller holds the lock.
func (s *system) logAttempts(failures map[string]string) {
	before := s.loggedFailures
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if failures[name] == "" {
			s.logController(levelDebug, name, "controller starting", "")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		attempts := 1
		if before[name] != failures[name] {
			attempts = 3
		}
		for range attempts {
			s.logController(levelDebug, name, "controller starting", "")
			s.logController(levelError, name, "controller failed", failures[name])
			s.logController(levelDebug, name, "restarting controller in 304.306603ms", "")
		}
	}
	s.loggedFailures = failures
}

// Logs streams the log of the controllers or of machined. Those of other services and of containers are not emulated.
func (s *machineService) Logs(req *machine.LogsRequest, stream grpc.ServerStreamingServer[common.Data]) error {
	sys := s.system
	log := map[string]*ringLog{"controller-runtime": &sys.controllerLog, "machined": &sys.machinedLog}[req.GetId()]
	if req.GetNamespace() != constants.SystemContainerdNamespace || log == nil {
		return status.Error(codes.Unimplemented, "only the logs of controller-runtime and machined are emulated")
	}
	if log == &sys.controllerLog {
		sys.restartControllers()
	}
	sys.mu.Lock()
	text := log.tail(int(req.GetTailLines()))
	sys.mu.Unlock()
	return stream.Send(&common.Data{Bytes: []byte(text)})
}
