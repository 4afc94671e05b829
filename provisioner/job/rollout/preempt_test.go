package rollout_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// failRollout lets an upgrade fail, and returns the options that continue it and those of a config change.
func failRollout(w *world, config string) (continued, change rollout.Options) {
	w.t.Helper()
	continued = w.options("v1.13.9")
	continued.NoPreemption = false
	change = continued
	if _, err := w.upgrade(continued); !errors.Is(err, rollout.ErrFailed) {
		w.t.Fatalf("the upgrade ended with %v", err)
	}
	continued.Continue = true
	change.Configs = configsOf(w, config)
	return continued, change
}

func wantFinished(w *world, continued rollout.Options, config string) {
	w.t.Helper()
	if w.run.ID != continued.RunID || !w.unfinished() {
		w.t.Fatalf("the upgrade is not back: %+v", w.run)
	}
	if _, err := w.upgrade(continued); err != nil {
		w.t.Errorf("the continued upgrade ended with %v", err)
	}
	w.upgradedTo("v1.13.9")
	wantRepaired(w, config)
}

func TestI8AConfigChangeThatPreemptsARolloutMayBeKilledAtAnyCall(t *testing.T) {
	t.Parallel()
	for killAt, killed := 1, true; killed && !t.Failed(); killAt += 5 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			w.boxes["w-1"].stored.late = badKubelet // it shows at the next boot
			continued, change := failRollout(w, "/fixed")
			blameOthers(w, func(b *box) bool { return b.crashing() != "" })

			w.killAt = w.calls + killAt
			_, _, err := applyPlan(w, change)
			if killed = errors.Is(err, errKilled); killed {
				change.Continue = w.run.Software == rollout.SoftwareConfig
				_, _, err = applyPlan(w, change)
			}
			if err != nil {
				t.Fatalf("killed at %d: %v", killAt, err)
			}

			w.killAt = 0
			wantFinished(w, continued, "/fixed")
			if got := w.boxes["w-1"].installs; got != 1 {
				t.Errorf("killed at %d: the failed node has installed %d times", killAt, got)
			}
		})
	}
}

func TestI17APreemptedTurnIsDrainedAgainIfTheConfigChangeHasUncordonedItsNode(t *testing.T) {
	t.Parallel()
	for config, staysCordoned := range map[string]bool{"new/": true, "/new": false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			w.boxes["w-1"].fault = keepsCordon
			continued, change := failRollout(w, config)
			w.boxes["w-1"].fault = noFault

			if _, _, err := applyPlan(w, change); err != nil {
				t.Fatal(err)
			}
			if w.boxes["w-1"].k.Ours != staysCordoned || w.records["w-1"].Cordoned != staysCordoned {
				t.Errorf("%s: the Node is %+v, and its record %+v", config, w.boxes["w-1"].k, w.records["w-1"])
			}

			w.onCall = func(call, where string) {
				if call == "Drain" && !(kube{w}).box(where).k.Unschedulable {
					w.blame("%s is drained without a cordon", where)
				}
			}
			wantFinished(w, continued, config)
		})
	}
}

func TestI29APreemptedRolloutComesBackHoweverTheConfigChangeEnds(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		config string
		want   error
		held   string
	}{
		"rolled back":      {config: cutOff + "/", want: rollout.ErrFailed},
		"given up":         {config: "/" + badKubelet, want: rollout.ErrFailed},
		"with a held node": {config: "new/", want: rollout.ErrHeld, held: "mei holds it"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			w.boxes["w-1"].fault = drainStuck
			continued, change := failRollout(w, tt.config)
			w.boxes["w-1"].fault = noFault
			w.boxes["w-1"].Held = tt.held

			if _, _, err := applyPlan(w, change); !errors.Is(err, tt.want) {
				t.Fatalf("%s: the config change ended with %v", name, err)
			}
			if w.run.Software == rollout.SoftwareConfig {
				abandon(w, change)
			}
			if w.run.ID != continued.RunID || !w.unfinished() || w.records["w-1"].Run != continued.RunID {
				t.Fatalf("%s: the run is %+v, with %+v", name, w.run, w.records["w-1"])
			}

			w.boxes["w-1"].Held = ""
			change.Configs = configsOf(w, "/")
			if _, _, err := applyPlan(w, change); err != nil {
				t.Fatalf("%s: the revert ended with %v", name, err)
			}
			wantFinished(w, continued, "/")
		})
	}
}

func TestI13NoConfigChangePreemptsARolloutWhoseNodeMayStillReboot(t *testing.T) {
	t.Parallel()
	for _, state := range []lifecycle.State{lifecycle.Upgrading, lifecycle.Rebooting} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 0, "v1.13.4")
			o := w.options("v1.13.9")
			o.NoPreemption = false
			w.onRecord = func(r rollout.Record) {
				if r.State == state && w.killAt == 0 {
					w.killAt = w.calls + 1
				}
			}
			if _, err := w.upgrade(o); !errors.Is(err, errKilled) {
				t.Fatalf("the upgrade ended with %v", err)
			}
			w.onRecord = nil

			plan, _, err := applyPlan(w, o)
			isRefused := slices.ContainsFunc(plan.Blocked(), func(f finding.Finding) bool { return f.Code == finding.CodeUnfinished })
			if err == nil || !isRefused {
				t.Errorf("in the state %s, the config change ended with %v: %v", state, err, plan.All())
			}
		})
	}
}
