package rollout_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

func TestHooksAreRunAroundTheUpgradeAndEachNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, "v1.13.4")
		o := w.options("v1.13.9")
		o.SingleNode = true
		h := w.withHabits(&o)
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"before freeze ", "before noout w-1", "after noout w-1", "before noout w-2", "after noout w-2",
			"before noout cp-1", "after noout cp-1", "after freeze ",
		}
		if diff := cmp.Diff(want, h.ran); diff != "" {
			t.Error(diff)
		}
		w.sound()
	})
}

func TestAHookThatFailsBeforeTouchesNothing(t *testing.T) {
	t.Parallel()
	for _, half := range []string{"before freeze ", "before noout w-1"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			h := w.withHabits(&o)
			h.broken[half] = 1
			result, err := w.upgrade(o)
			if !errors.Is(err, rollout.ErrParked) || !strings.Contains(err.Error(), "failed: no such cluster") {
				t.Fatal(err)
			}
			if len(result.Findings) != 1 || result.Findings[0].Code != finding.CodeHookFailed || !strings.Contains(result.Findings[0].Hint, "--cluster prod") {
				t.Errorf("%+v", result.Findings)
			}
			if touched := w.touchedNodes(); len(touched) > 0 || len(h.left()) > 0 || len(w.run.Begun) > 0 {
				t.Error(touched, h.left(), w.run.Begun)
			}
			if told := w.told("w-1", rollout.ErrParked.Error()); len(told) != 1 || !strings.Contains(told[0].Error, "no such cluster") {
				t.Errorf("%+v", told)
			}
			o.Continue = true
			if _, err := w.upgrade(o); err != nil {
				t.Fatal(err)
			}
			w.upgradedTo("v1.13.9")
		})
	}
}

// The nodes have nothing to do with it: all are upgraded, and the run is a failed one.
func TestAHookThatFailsAfterwardsFailsTheRunAndNothingElse(t *testing.T) {
	t.Parallel()
	for _, half := range []string{"after freeze ", "after noout cp-1"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			h := w.withHabits(&o)
			h.broken[half] = 1000
			h.sick = nil
			if half != "after freeze " {
				o.Custom = unwatched{h} // its check would see the flag that is left
			}
			result, err := w.upgrade(o)
			if !errors.Is(err, rollout.ErrHook) || result.Complete || errors.Is(err, rollout.ErrFailed) {
				t.Fatal(err)
			}
			w.upgradedTo("v1.13.9")
			if len(result.Findings) != 1 || result.Findings[0].Code != finding.CodeHookFailed || !w.run.Finished.IsZero() {
				t.Errorf("%+v %+v", result.Findings, w.run)
			}
			if told := w.told("", "a hook failed afterwards"); len(told) == 0 || told[0].State != "Failed" || told[0].Error == "" {
				t.Error("nobody is told")
			}
			delete(h.broken, half)
			o.Continue = true
			if _, err := w.upgrade(o); err != nil || len(h.left()) > 0 || w.run.Finished.IsZero() {
				t.Error(err, h.left(), w.run)
			}
		})
	}
}

// unwatched has no checks.
type unwatched struct{ *habits }

func (unwatched) Look(context.Context, []string) []guard.Checked { return nil }

func TestHooksEndAlsoWhenANodeFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-1"].fault = exitsWithCode
		o := w.options("v1.13.9")
		h := w.withHabits(&o)
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		want := []string{"before freeze ", "before noout w-1", "after noout w-1", "after freeze "}
		if diff := cmp.Diff(want, h.ran); diff != "" {
			t.Error(diff)
		}
	})
}

// I8: whoever gives up an upgrade that was killed is not left with what its hooks have done.
func TestGivingUpEndsTheHooksOfAKilledRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.9")
		h := w.withHabits(&o)
		w.onCall = func(name, _ string) {
			if name == "Reboot" {
				w.killAt = w.calls + 1
			}
		}
		if _, err := w.upgrade(o); !errors.Is(err, errKilled) || len(h.left()) != 2 {
			t.Fatal(err, h.left())
		}
		w.onCall = nil
		runner, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := runner.Abandon(t.Context()); err != nil || len(h.left()) > 0 || w.run.Finished.IsZero() {
			t.Error(err, h.left(), w.run)
		}
	})
}

// A hook that was taken out of the configuration cannot be ended, which is told once.
func TestAHookThatIsGoneIsToldAndForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		o := w.options("v1.13.9")
		w.withHabits(&o).broken["after freeze "] = 1
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrHook) {
			t.Fatal(err)
		}
		o.Continue, o.Custom = true, nil
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrHook) || !strings.Contains(err.Error(), "manually") {
			t.Fatal(err)
		}
		if _, err := w.upgrade(o); err != nil || w.run.Finished.IsZero() {
			t.Error(err, w.run)
		}
	})
}
