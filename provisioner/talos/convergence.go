package talos

import (
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/wording"
)

// Failure is a Talos controller whose last attempt has failed, or a task that has stopped the boot sequence. Neither shows
// in the MachineStatus while the old kubelet or static pod keeps running.
type Failure struct {
	// Source is the name of the controller, such as k8s.KubeletSpecController, or of the boot task.
	Source   string
	BootTask bool
	// Message is Talos' error without the values of the config. It is empty if it is Outdated.
	Message string
	// Attempts counts the failures in a row, as far as the end of the log has them. Last is the latest, by the node's clock.
	Attempts int
	Last     time.Time
	// Transient means that healthy nodes fail like this too: before they are ready, or while the Kubernetes API is down.
	Transient bool
	// Outdated means that the controller has not retried since the config changed. Its backoff is up to 90 seconds.
	Outdated bool
	// SinceBoot means that the controller failed like this when the node booted, and that the node became ready all the same.
	SinceBoot bool
	// Accepted means that the operator tolerates failures of this controller. This package does not set it.
	Accepted bool
}

// persistentAttempts is more than the failures of a controller that only waits for another one.
const persistentAttempts = 3

// Persistent reports whether the failure is expected to last, unless it is Outdated.
func (f Failure) Persistent() bool {
	return f.BootTask || f.Attempts >= persistentAttempts && !f.Transient
}

// PersistentFailures returns the controllers that keep failing with the current config, and a failed boot task.
func (r Running) PersistentFailures() []Failure {
	return slices.DeleteFunc(slices.Clone(r.Failures), func(f Failure) bool { return !f.Persistent() || f.Outdated })
}

// String names the source and its error.
func (f Failure) String() string {
	if f.BootTask {
		return "its boot task " + f.Source + " has failed: " + f.Message
	}
	return strings.TrimSuffix("its controller "+f.Source+" keeps failing: "+f.Message, ": ")
}

// manifestController is the Source of a Failure to download or parse a manifest.
const manifestController = "k8s.ExtraManifestController"

// Diagnostic is a warning of Talos' own checks, such as kubelet-csr.
type Diagnostic struct{ ID, Message string }

const (
	// logTail is how many lines of a log are read. A failing controller writes three at least every 90 seconds, and a
	// healthy node a few a minute.
	logTail = 300
	// longestFailure limits a message, in bytes.
	longestFailure = 300
)

// readConvergence finds out whether Talos has carried out its config. The status must have been read.
func (r *Running) readConvergence(ctx context.Context, c *session) error {
	return errors.Join(r.readControllers(ctx, c), r.readBootTasks(ctx, c), r.readFailedVolumes(ctx, c), r.readDiagnostics(ctx, c))
}

func (r *Running) readControllers(ctx context.Context, c *session) error {
	log, err := readLog(ctx, c, "controller-runtime", logTail)
	if err != nil {
		return unlessAbsent("the controller log", err)
	}
	now := time.Now()
	runs := slices.DeleteFunc(parseControllerLog(log), func(run controllerRun) bool { return !run.failing(now) })
	if len(runs) == 0 {
		return nil
	}
	// The time is read last. So a message is only shown if the redactor has the config that it may quote (I9).
	redact := redactorFor(ctx, c, "")
	history := readConfigHistory(ctx, c)
	for _, run := range runs {
		f := Failure{
			Source: run.name, Attempts: run.failures, Last: run.failed, Outdated: run.began.Before(history.applied.Truncate(time.Millisecond)),
			Transient: r.Ready && run.failed.Before(r.StatusChanged.Truncate(time.Millisecond)) || run.isAPIOutage(),
		}
		f.SinceBoot = r.hasSurvivedBoot(ctx, c, run, history)
		if !f.Outdated {
			f.Message = describeFailure(ctx, c, r.Host, run, redact)
		}
		r.Failures = append(r.Failures, f)
	}
	return nil
}

// apiOutage matches the errors of a controller that cannot reach the Kubernetes API or the kubelet, or whose Node is not
// registered yet. The kubelet cannot authorize a request without that API either. Other checks report those causes.
var apiOutage = regexp.MustCompile(`(Get|Post|Put|Patch) "https://|nodes "[^"]+" not found|(?m:^\s*timeout$)|the server is currently unable|apiserver not ready|Authorization error \(user=`)

func (r controllerRun) isAPIOutage() bool {
	return r.name != manifestController && apiOutage.MatchString(r.message)
}

// describeFailure leaves out what Kubernetes or a parser has said about a manifest, because it may repeat the object (I9).
func describeFailure(ctx context.Context, c *session, host string, run controllerRun, redact *redactor) string {
	message := errorList.ReplaceAllString(run.message, "")
	message = routeDump.ReplaceAllString(message, " (to $1 via $2)")
	message = strings.ReplaceAll(message, "(to <nil> via", "(default route via")
	if run.name == manifestController {
		if _, err := readManifests(ctx, c, host); errors.As(err, new(*MissingManifestsError)) {
			return strings.TrimPrefix(err.Error(), host+" ")
		}
	}
	if strings.Contains(run.name, "Manifest") {
		message, _, _ = strings.Cut(message, ": ")
	}
	return condense(redact.clean(message))
}

// errorList matches the heading that go-multierror and go-retry give a list of errors.
var errorList = regexp.MustCompile(`\d+ errors?(\(s\))? occurred:\s*(\* )?`)

// routeDump matches the netlink message that Talos appends to the error of a route with a gateway.
var routeDump = regexp.MustCompile(`, message \{Family:.*\bDst:(\S+) .*Gateway:([0-9a-f]\S+) .*`)

// condense returns one short line.
func condense(text string) string {
	return wording.Clip(strings.Join(strings.Fields(text), " "), longestFailure)
}

// readBootTasks reads up to a megabyte, and a control plane is booting for as long as it waits for the others. So it leaves
// out a node that is known to have trustd (StartAllServices). etcd proves nothing, because Talos 1.15 starts it beside the tasks.
func (r *Running) readBootTasks(ctx context.Context, c *session) error {
	if r.Stage != runtime.MachineStageBooting.String() || r.HasTrustd {
		return nil
	}
	log, err := readLog(ctx, c, "machined", -1) // it also has a line for each API call
	if err != nil {
		return unlessAbsent("the log of machined", err)
	}
	if task, message := parseBootLog(log); task != "" {
		message = redactorFor(ctx, c, "").clean(errorList.ReplaceAllString(message, ""))
		r.Failures = append(r.Failures, Failure{Source: task, BootTask: true, Attempts: 1, Message: condense(message)})
	} else {
		r.Stall.Task = findUnfinishedTask(log)
	}
	return nil
}

func (r *Running) readDiagnostics(ctx context.Context, c *session) error {
	all, err := safe.StateListAll[*runtime.Diagnostic](ctx, c.State())
	if err != nil {
		return unlessAbsent("the diagnostics", err)
	}
	for d := range all.All() {
		r.Diagnostics = append(r.Diagnostics, Diagnostic{ID: printable(d.Metadata().ID()), Message: condense(printable(d.TypedSpec().Message))})
	}
	return nil
}

// readLog returns the last lines of a service's log, or all for -1. It may quote the config (I9).
func readLog(ctx context.Context, c *session, service string, lines int32) (string, error) {
	return receiveLog(c.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, service, false, lines))
}

func receiveLog(log machine.MachineService_LogsClient, err error) (string, error) {
	var text strings.Builder
	for err == nil && text.Len() < longestLog {
		var data *common.Data
		data, err = log.Recv()
		text.Write(data.GetBytes())
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return text.String(), err
}
