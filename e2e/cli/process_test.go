package cli_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// process is a run of the real program in its own process.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	events chan store.Event // closed when the process closes its output
}

func startProcess(t *testing.T, f *fleet.Fleet) *process {
	t.Helper()
	return startProcessOn(t, f, "demo")
}

// startProcessOn does what startProcess does, for a cluster of any name.
func startProcessOn(t *testing.T, f *fleet.Fleet, cluster string) *process {
	t.Helper()
	return startCommand(t, "--config", f.ConfigFile(), "--cluster", cluster, "--yes", "-o", "json")
}

// startCommand starts any command line that prints events.
func startCommand(t *testing.T, args ...string) *process {
	t.Helper()
	return startProgram(t, os.Args[0], args...)
}

// startProgram is startCommand for any build of provision.
func startProgram(t *testing.T, program string, args ...string) *process {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), asProvision+"=1")
	cmd.Stderr = failureLog(t)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, cmd: cmd, events: make(chan store.Event, 1000)}
	go func() {
		defer close(p.events)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var e store.Event
			if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
				t.Errorf("output line %q: %v", lines.Text(), err)
				return
			}
			p.events <- e
		}
	}()
	return p
}

// failureLog returns a file that is shown if the test fails. Unlike t.Output, it takes what a process writes after the
// end of the test, and no wait for the process depends on its children.
func failureLog(t *testing.T) *os.File {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "stderr")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		_ = file.Close()
		if t.Failed() {
			t.Logf("standard error of a process:\n%s", textOf(t, file.Name()))
		}
	})
	return file
}

// await returns the first event that the predicate accepts.
func (p *process) await(what string, take func(store.Event) bool) store.Event {
	p.t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case e, open := <-p.events:
			if !open {
				p.t.Fatalf("the process ended before %s", what)
			}
			if take(e) {
				return e
			}
		case <-deadline:
			p.t.Fatalf("there was no event for: %s", what)
		}
	}
}

// end waits for the process and returns its exit status. The status is -1 if a signal ended the
// process.
func (p *process) end() int {
	p.t.Helper()
	for range p.events {
	}
	var exit *exec.ExitError
	if err := p.cmd.Wait(); err != nil && !errors.As(err, &exit) {
		p.t.Fatal(err)
	}
	return p.cmd.ProcessState.ExitCode()
}

// kernelLoaded is the message with which a machine stops needing the controller until Talos is up.
// If the controller is killed earlier, the firmware gives up and the machine must be power cycled
// again.
const kernelLoaded = "kernel and initramfs were downloaded"

func reaches(state, message string) func(store.Event) bool {
	return func(e store.Event) bool { return e.State == state && (message == "" || e.Message == message) }
}

// pauseAfter lets a machine boot until a run reports the event that at accepts, and keeps it from
// going much further until resume is called.
func pauseAfter(m *fleet.Machine, at func(store.Event) bool) (resume func()) {
	switch {
	case at(store.Event{State: "Maintenance"}):
		return func() {}
	case at(store.Event{State: "Booting", Message: kernelLoaded}):
		return m.PauseKernel()
	}
	return m.PausePOST()
}

// resumeUntilUp resumes the machines at the first event of the process, by which time it serves
// them. It returns the event with which a node reaches maintenance.
func (p *process) resumeUntilUp(resume func()) store.Event {
	p.t.Helper()
	return p.await("Maintenance", func(e store.Event) bool {
		resume()
		return e.State == "Maintenance"
	})
}

// I8: the controller can be killed at any point. If the run is started again, it finishes, and the
// machine was power cycled once.
func TestI8AKilledRunGoesOnWithoutAnotherPowerCycle(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]func(store.Event) bool{
		"while armed":         reaches("Armed", ""),
		"while powering off":  reaches("Armed", "powering off"),
		"while off":           reaches("Armed", "powered off"),
		"while powering on":   reaches("Armed", "powering on"),
		"after power cycling": reaches("PowerCycled", ""),
		"while booting":       reaches("Booting", kernelLoaded),
		"when up":             reaches("Maintenance", ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 1, PowerLag: 200 * time.Millisecond})
			resume := pauseAfter(f.Machines()[0], at)
			first := startProcess(t, f)
			first.await(name, at)
			if err := first.cmd.Process.Signal(syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			if status := first.end(); status != -1 && (name != "when up" || status != exitDone) { // a run whose node is up may end first
				t.Fatalf("the killed process ended with status %d", status)
			}
			second := startProcess(t, f)
			second.resumeUntilUp(resume)
			if status := second.end(); status != exitDone {
				t.Errorf("status %d after the restart, want %d", status, exitDone)
			}
			m := f.Machines()[0]
			if n := m.BMC().PowerOns(); n != 1 {
				t.Errorf("powered on %d times, want 1; resets %v", n, m.BMC().Resets())
			}
		})
	}
}

// Ctrl-C ends a run cleanly. No BMC session stays open, no machine stays off, and the run can be
// continued.
func TestCtrlCLeavesNoSessionAndNoMachineOff(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]func(store.Event) bool{
		"while armed":        reaches("Armed", ""),
		"while powering off": reaches("Armed", "powering off"),
		"while booting":      reaches("PowerCycled", ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 1, PowerLag: 200 * time.Millisecond})
			resume := f.PausePOST()
			m := f.Machines()[0]
			first := startProcess(t, f)
			first.await(name, at)
			if err := first.cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			if status := first.end(); status != exitInterrupted {
				t.Errorf("status %d, want %d", status, exitInterrupted)
			}
			noSessions(t, f)
			if resets := m.BMC().Resets(); len(resets) > 0 && !m.Powered() {
				t.Errorf("the machine was left off after %v", resets)
			}
			second := startProcess(t, f)
			second.resumeUntilUp(resume)
			if status := second.end(); status != exitDone {
				t.Errorf("status %d after the restart, want %d", status, exitDone)
			}
			if n := m.BMC().PowerOns(); n != 1 {
				t.Errorf("powered on %d times, want 1", n)
			}
		})
	}
}

// I8, I11: a command carries out a run. Another terminal can show the run, stop it, and hold its
// nodes. The next command continues the run without another power cycle. A command starts no runs
// for others.
func TestI8ARunOfACommandIsStoppedFromAnotherTerminal(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	resume := f.PausePOST()
	on := func(args ...string) result { return provision(t, append(args, "--config", f.ConfigFile())...) }
	run := startProcess(t, f)
	first := run.await("the power cycle", reaches("PowerCycled", ""))

	on("--cluster", "demo", "--yes").says(t, exitRefused, "working on demo")
	on("hold", "node-02", "--cluster", "demo", "--reason", "its fan is loud").says(t, exitDone, "node-02 is held")
	on("status", "--cluster", "demo").says(t, exitDone, "its fan is loud")
	on("stop", "--cluster", "demo").says(t, exitDone, "")
	if got := run.end(); got != exitInterrupted {
		t.Errorf("the run that was stopped ended with status %d, want %d", got, exitInterrupted)
	}
	noSessions(t, f)
	on("release", "node-02", "--cluster", "demo").says(t, exitDone, "released")

	again := startProcess(t, f)
	if e := again.resumeUntilUp(resume); e.Run != first.Run {
		t.Errorf("the next command works on run %s, want the one that was stopped, %s", e.Run, first.Run)
	}
	if got := again.end(); got != exitDone {
		t.Errorf("the run that was carried on ended with status %d", got)
	}
	for _, m := range f.Machines() {
		if n := m.BMC().PowerOns(); n != 1 {
			t.Errorf("%s was powered on %d times, want 1", m.Name, n)
		}
	}
}

func TestStatusSeesARunWhileItLastsAndAfterIt(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	resume := f.PausePOST()
	run := startProcess(t, f)
	run.await("the power cycle", reaches("PowerCycled", ""))
	during := status(t, f)
	if len(during) != 2 || during["node-01"] == "" || during["node-01"] == "Maintenance" {
		t.Errorf("during the run: %v, want both nodes on their way", during)
	}
	resume()
	if got := run.end(); got != exitDone {
		t.Errorf("the run ended with status %d", got)
	}
	want := map[string]string{"node-01": "Maintenance", "node-02": "Maintenance"}
	if after := status(t, f); !maps.Equal(after, want) {
		t.Errorf("after the run: %v, want %v", after, want)
	}
}

// status runs `provision status -o json` and returns the state of each node by its name.
func status(t *testing.T, f *fleet.Fleet, args ...string) map[string]string {
	t.Helper()
	r := provision(t, append([]string{"status", "--config", f.ConfigFile(), "--cluster", "demo", "-o", "json"}, args...)...)
	if r.status != exitDone {
		t.Fatalf("status ended with %d: %s", r.status, r.err)
	}
	var nodes []store.Node
	if err := json.Unmarshal([]byte(r.out), &nodes); err != nil {
		t.Fatal(err)
	}
	states := map[string]string{}
	for _, n := range nodes {
		states[n.Name] = n.State
	}
	return states
}
