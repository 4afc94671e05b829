package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// I17: a hold also counts if it comes while a step waits to give its order.
func TestI17AHoldDuringAWaitStopsTheNextOrder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fault        fault
		after, order string // the hold comes with the first call
	}{
		{busy, "Upgrade", "Upgrade"},
		{refusesReboot, "Reboot", "Reboot"},
		{hangs, "Reboot", "PowerCycle"},
	} {
		t.Run(string(c.fault), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, "v1.13.9")
				b, o := w.boxes["w-1"], w.options("v1.13.9")
				b.version, b.fault, o.BMCRescue = "v1.13.4", c.fault, true
				w.onCall = func(name, _ string) {
					if name == c.order && b.Held != "" {
						t.Errorf("%s is called for a held node", name)
					}
					if name == c.after {
						b.Held = "mei holds it"
					}
				}
				if _, err := w.upgrade(o); err == nil {
					t.Fatal("the upgrade of a held node has ended well")
				}
				w.onCall, b.Held, b.fault, o.Continue = nil, "", noFault, true
				if _, err := w.upgrade(o); err != nil {
					t.Fatal(err)
				}
				w.upgradedTo("v1.13.9")
				w.sound()
			})
		})
	}
}

// A node that has taken the order of the legacy API may boot the new version at any time.
func TestARevertDoesNotGiveBackANodeThatMayHaveInstalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.12.9")
		b, o := w.boxes["w-1"], w.options("v1.13.9")
		b.fault = neverReboots
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue, o.Wanted = true, func(context.Context, rollout.Record) error { return errors.New("reverted") }
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrWithdrawn) {
			t.Fatal(err)
		}
		if b.staged != "" || b.k.Ours || w.boxes["cp-2"].installs > 0 {
			t.Errorf("w-1 runs %s, would boot %q and is cordoned: %t; cp-2 has installed %d times", b.version, b.staged, b.k.Ours, w.boxes["cp-2"].installs)
		}
		w.sound()
	})
}

// A check is patient while another node is unavailable. That must end when the other node does no work either.
func TestTwoNodesDoNotWaitForEachOtherForEver(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		runner func(*world, rollout.Options) (*rollout.Runner, error)
		held   string // from the first change of a worker on
	}{
		{"both wait for the check", kubernetesRunner, ""},
		{"a hold has stopped one", talosRunner, "mei holds it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 2, "v1.13.4")
				o, sick, began := w.options("v1.13.9"), false, time.Now()
				w.limit, o.MaxUnavailable = 2, lifecycle.Share{Count: 2}
				w.withHabits(&o).sick = func([]string) bool { return sick }
				defer time.AfterFunc(2*time.Hour, func() { w.with(w.cancel) }).Stop()
				w.onRecord = func(r rollout.Record) {
					if r.Node == "w-2" && r.State == lifecycle.Upgrading {
						sick, w.boxes["w-2"].Held = true, c.held
					}
				}
				_, err := w.carryOut(func() (*rollout.Runner, error) { return c.runner(w, o) })
				if took := time.Since(began); !errors.Is(err, rollout.ErrFailed) || took > time.Hour {
					t.Errorf("the run ended after %s with %v", took, err)
				}
			})
		})
	}
}
