package rollout_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

func TestContinuingInstallsTheOrderedSchematicOnANodeThatBootedAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.boxes["w-1"].fault = otherSchematic
		o := w.options("v1.13.9")
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue = true
		if err := w.confirmed(o); err != nil || w.boxes["w-1"].schematic != schematicA {
			t.Errorf("it runs %s: %v", w.boxes["w-1"].schematic, err)
		}
	})
}

func TestContinuingARebootAcceptsTheTalosThatAnAbandonedUpgradeHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		b := w.boxes["w-1"]
		b.staged, b.stagedS = "v1.13.9", schematicA
		o := w.options("v1.13.4")
		o.Software, o.Target = rollout.SoftwareReboot, release.Version{}
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) || w.records["w-1"].Verdict != rollout.VerdictWrongVersion {
			t.Fatal(err)
		}
		o.Continue = true
		if err := w.confirmed(o); err != nil || b.orders != 1 || w.cordons() != 0 {
			t.Errorf("it was rebooted %d times, and %d cordons are left: %v", b.orders, w.cordons(), err)
		}
	})
}

func TestAContinuedRolloutEndsTheTurnOfANodeThatTheInventoryHasExcluded(t *testing.T) {
	t.Parallel()
	for killedAt, runs := range map[string]string{"Drain": "v1.13.4", "Upgrade": "v1.13.9"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			w.onCall = func(name, _ string) {
				if name == killedAt {
					w.killAt, w.onCall = w.calls+1, nil
				}
			}
			if err := w.confirmed(o); !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			o.Continue, o.Exclude, o.ExcludedByInventory = true, []string{"w-1"}, []string{"w-1"}
			w.boxes["w-1"].installs = 0
			if err := w.confirmed(o); err != nil || w.cordons() != 0 || w.boxes["w-1"].version != runs || w.boxes["w-2"].version != "v1.13.9" {
				t.Errorf("killed at %s: w-1 runs %s, and %d cordons are left: %v", killedAt, w.boxes["w-1"].version, w.cordons(), err)
			}
			w.sound()
		})
	}
}

func TestNoControlPlaneIsDrainedWhileOneThatWasGivenUpIsCordoned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 0, "v1.13.4")
		w.boxes["cp-2"].fault = keepsCordon
		o := w.options("v1.13.9")
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue, o.Exclude = true, []string{"cp-2"}
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrParked) || w.cordons() != 1 || len(w.installed()) > 0 {
			t.Fatalf("it installed %v, and left %d cordons: %v", w.installed(), w.cordons(), err)
		}
		w.boxes["cp-2"].uncordon()
		o.Exclude = nil // the run remembers it
		if err := w.confirmed(o); err != nil || !slices.Equal(w.installed(), []string{"cp-1", "cp-3"}) {
			t.Errorf("after the uncordon it installed %v: %v", w.installed(), err)
		}
		w.sound()
	})
}

func TestAWithdrawnRolloutEndsAlthoughANodeWasGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-1"].fault = drainStuck
		o := w.options("v1.13.9")
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue, o.Exclude = true, []string{"w-1"}
		o.Wanted = func(context.Context, rollout.Record) error { return errors.New("reverted") }
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrWithdrawn) || w.unfinished() {
			t.Errorf("the run is %+v: %v", w.run, err)
		}
	})
}

func TestARolloutStopsAtADeadNodeThatIsReleasedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		dead := w.boxes["w-2"]
		dead.away, dead.Held = true, "mei holds it"
		w.atFirstDrain(func() { dead.Held = "" })
		if err := w.confirmed(w.options("v1.13.9")); !errors.Is(err, rollout.ErrParked) || len(w.installed()) > 0 {
			t.Errorf("it installed %v: %v", w.installed(), err)
		}
	})
}

func TestARebootThatComesLateIsNotOrderedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 0, "v1.13.9")
		b, o := w.boxes["cp-2"], w.options("v1.13.9")
		b.version, b.fault = "v1.13.4", neverReboots
		w.onCall = func(name, _ string) {
			if name == "Reboot" {
				w.killAt = w.calls + 1
			}
		}
		if _, err := w.upgrade(o); !errors.Is(err, errKilled) {
			t.Fatal(err)
		}
		killed := time.Now()
		w.onCall = func(name, _ string) { // the first look at etcd after the grace period
			if name == "EtcdMembers" && time.Now().After(killed) && b.boot == 0 {
				w.goDown(b, time.Minute)
			}
		}
		o.Continue = true
		if _, err := w.upgrade(o); err != nil || b.orders != 1 || b.boot != 1 {
			t.Errorf("%d orders and %d reboots: %v", b.orders, b.boot, err)
		}
		w.sound()
	})
}
