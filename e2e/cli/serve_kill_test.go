package cli_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

// pausedFleet returns a fleet with one machine. The machine reaches one of the steps, but does not
// come up until resume is called.
func pausedFleet(t *testing.T, step string) (f *fleet.Fleet, m *fleet.Machine, resume func()) {
	t.Helper()
	f = startFleet(t, fleet.Config{Nodes: 1, PowerLag: 200 * time.Millisecond})
	m = f.Machines()[0]
	if step == "booting" {
		return f, m, m.PauseKernel()
	}
	return f, m, m.PausePOST()
}

// steps are moments in a run of node-01.
var steps = map[string]func(api.Event) bool{
	"powering off": in("node-01", "Armed", "powering off"),
	"off":          in("node-01", "Armed", "powered off"),
	"powering on":  in("node-01", "Armed", "powering on"),
	"booting":      in("node-01", "Booting", kernelLoaded),
}

// I8, I11: the daemon can be killed at any point. The next daemon continues the run by itself, and
// the machine is power cycled once. This is also true if the file of the machine has another name
// by then.
func TestI8AKilledDaemonsRunGoesOnByItself(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		killed  string
		renamed bool
	}{{"powering on", false}, {"booting", false}, {"booting", true}} {
		name := test.killed
		t.Run(fmt.Sprintf("%s, renamed %t", name, test.renamed), func(t *testing.T) {
			t.Parallel()
			f, m, resume := pausedFleet(t, name)
			first := startDaemon(t, f)
			events := first.watch()
			run := first.begin()
			await(t, events, name, steps[name])
			first.kill()
			if test.renamed {
				move(t, f, "demo/node-01.yaml", "demo/crane-01.yaml")
			}
			lost := m.BMC().OpenSessions() // those of the killed daemon, which nobody can log out

			// The machine asks what to boot before the next daemon has looked at its BMC.
			m.BMC().Inject(redfishtest.Fault{Method: "GET", Path: "/redfish/v1/Systems/1", Times: 1, Action: redfishtest.Delay(1500 * time.Millisecond)})
			second := startDaemon(t, f)
			resume()
			if ended := second.finished(); ended.ID != run.ID || ended.Error != "" || len(ended.Summary.Done) != 1 {
				t.Errorf("ended as %+v, %+v; want run %s with its node done", ended, ended.Summary, run.ID)
			}
			if n := m.BMC().PowerOns(); n != 1 {
				t.Errorf("powered on %d times, want 1; resets %v", n, m.BMC().Resets())
			}
			if n := m.BMC().OpenSessions(); n > lost {
				t.Errorf("%d sessions are open, %d of them of the killed daemon", n, lost)
			}
		})
	}
}

// SIGTERM leaves no session open and no machine off. The next daemon continues the run.
func TestASIGTERMLeavesNoSessionAndNoMachineOff(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"off", "booting"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m, resume := pausedFleet(t, name)
			first := startDaemon(t, f)
			events := first.watch()
			run := first.begin()
			await(t, events, name, steps[name])
			if status := first.stop(); status != exitDone {
				t.Errorf("ended with status %d, want %d", status, exitDone)
			}
			noSessions(t, f)
			if !m.Powered() && len(m.BMC().Resets()) > 0 {
				t.Errorf("the machine was left off after %v", m.BMC().Resets())
			}
			second := startDaemon(t, f)
			resume()
			if ended := second.finished(); ended.ID != run.ID || ended.Error != "" || len(ended.Summary.Done) != 1 {
				t.Errorf("ended as %+v, %+v; want run %s with its node done", ended, ended.Summary, run.ID)
			}
			noSessions(t, f)
			if n := m.BMC().PowerOns(); n != 1 {
				t.Errorf("powered on %d times, want 1; resets %v", n, m.BMC().Resets())
			}
		})
	}
}
