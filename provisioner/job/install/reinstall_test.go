package install

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// reinstalling returns node-1 while it is reinstalled. The given installation answers at its
// address, with the cluster's certificate.
func reinstalling(t *testing.T, state lifecycle.State, at step, system string) (*Controller, *pipeline) {
	t.Helper()
	running := etcdOf(board1, true)
	running.SystemVolume = system
	c, n, _ := fetching(t, &site{
		answers: map[string]talos.Observation{"10.0.0.1": {State: talos.Configured}}, running: map[string]talos.Running{"10.0.0.1": running},
	}, state, at)
	n.reinstall, n.record.ToldToWipe, n.record.FormerSystem, n.record.Attempts = true, time.Now(), "old", 1
	return c, n
}

// I2, I6: The old installation has the requested version, schematic, name and disk. Still, only an
// installation by this run counts.
func TestI6TheOldInstallationIsNotTakenForTheNewOne(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		system string
		cause  api.Cause
	}{
		"the old one":                       {"old", api.CauseNotInstalled},
		"a new one":                         {"new", ""},
		"one that does not tell what it is": {"", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, n := reinstalling(t, lifecycle.Configured, stepNone, tt.system)
			next, err := n.diskBoot.lookInstalled(t.Context())
			if causeOf(err) != tt.cause || (next.State == lifecycle.Installed) != (tt.cause == "") {
				t.Errorf("%+v, %v; want cause %q", next, err, tt.cause)
			}
		})
	}
}

// I8: The controller died, or the config was handed out, and then the machine booted its old disk.
// It did not fetch its config, so it must be wiped again.
func TestI8TheOldInstallationHasNotFetchedTheNewConfig(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		system             string
		resumed, handedOut bool
		want               lifecycle.State
	}{
		"resumed, the old one":    {"old", true, false, lifecycle.Pending},
		"resumed, a new one":      {"new", true, false, lifecycle.Configured},
		"handed out, the old one": {"old", false, true, lifecycle.Pending},
		"handed out, a new one":   {"new", false, true, lifecycle.Configured},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, n := reinstalling(t, lifecycle.Booting, step(stageInitramfs), tt.system)
			n.trace.seen.stage, n.resumed, n.trace.seen.handedOut = stageInitramfs, tt.resumed, tt.handedOut
			if next, err := n.networkBoot.probe(t.Context()); err != nil || next.State != tt.want {
				t.Errorf("%+v, %v; want %s", next, err, tt.want)
			}
		})
	}
}

// The old installation is seen for the last time when the plan is made.
func TestI8ARunRemembersWhichInstallationItWipes(t *testing.T) {
	t.Parallel()
	for _, reinstall := range []bool{true, false} {
		c, n := reinstalling(t, lifecycle.Pending, stepNone, "")
		n.Install = true
		running := etcdOf(board1, false)
		running.SystemVolume = "old"
		m := &observation.Machine{Node: n.Node, System: observation.Configured, Running: running}
		p := c.planner.judge(t.Context(), n.Node, m, Request{Until: api.UntilReady, Reinstall: map[string]bool{n.ID(): reinstall}}, "")
		known, err := machines.Load(c.env.opts.Store)
		if err != nil {
			t.Fatal(err)
		}
		made, err := c.env.newNode(&run{}, p, known)
		if err != nil {
			t.Fatal(err)
		}
		if made.isFormer(running) != reinstall {
			t.Errorf("with --reinstall %t it is taken for what was to be wiped: %t", reinstall, !reinstall)
		}
	}
}
