package rollout_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// events of a node that have no state of their own, but for those of its steps.
func (w *world) told(node, message string) []store.Event {
	var told []store.Event
	for _, e := range w.events {
		if e.Node == node && strings.Contains(e.Message, message) {
			told = append(told, e)
		}
	}
	return told
}

// touchedNodes are those that were told to upgrade themselves or cordoned.
func (w *world) touchedNodes() []string {
	var touched []string
	for _, b := range w.sorted() {
		if b.orders > 0 || b.installs > 0 || b.k.Ours {
			touched = append(touched, b.Name)
		}
	}
	return touched
}

func TestACheckThatFailsBeforeANodeIsWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		o := w.options("v1.13.9")
		well := time.Now().Add(patience - time.Minute)
		w.withHabits(&o).sick = func([]string) bool { return time.Now().Before(well) }
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		w.sound()
		waits := w.told("w-1", "waiting: ")
		if len(waits) != 1 || waits[0].Message != "waiting: the check ceph does not pass: HEALTH_ERR (until 00:10:00 UTC at the latest)" || waits[0].State != "Pending" {
			t.Errorf("%+v", waits)
		}
	})
}

func TestACheckThatGoesOnFailingParksTheUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.9")
		h := w.withHabits(&o)
		h.sick = func(nodes []string) bool { return slices.Equal(nodes, []string{"w-2"}) }
		result, err := w.upgrade(o)
		if !errors.Is(err, rollout.ErrParked) || !strings.Contains(err.Error(), "the check ceph does not pass: HEALTH_ERR") {
			t.Fatal(err)
		}
		if len(result.Findings) != 1 || result.Findings[0].Code != finding.CodeCheckFailed {
			t.Errorf("%+v", result.Findings)
		}
		if diff := cmp.Diff([]string{"w-1"}, w.touchedNodes()); diff != "" {
			t.Error(diff)
		}
		if told := w.told("w-2", rollout.ErrParked.Error()); len(told) != 1 || told[0].State != "Held" || told[0].Error != "the check ceph does not pass: HEALTH_ERR" || told[0].Hint == "" {
			t.Errorf("%+v", told)
		}
		if left := h.left(); len(left) > 0 {
			t.Error("left by hooks:", left)
		}

		h.sick, o.Continue = nil, true
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
	})
}

func TestACheckThatFailsAfterANodeKeepsTheNextFromBeginning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.9")
		h := w.withHabits(&o)
		h.sick = func(nodes []string) bool { return nodes[0] == "w-1" && w.boxes["w-1"].version == "v1.13.9" }
		_, err := w.upgrade(o)
		if !errors.Is(err, rollout.ErrFailed) || w.records["w-1"].Verdict != rollout.VerdictUnfit || !strings.Contains(err.Error(), "check ceph") {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"w-1"}, w.touchedNodes()); diff != "" {
			t.Error(diff)
		}
		h.sick, o.Continue = nil, true
		if _, err := w.upgrade(o); err != nil || w.boxes["w-1"].installs != 1 {
			t.Fatal(err, w.boxes["w-1"].installs)
		}
		w.upgradedTo("v1.13.9")
	})
}

// What a check sees while others of a batch are down says nothing of the node that is up again.
func TestACheckAfterANodeHasPatienceWithTheOthersOfItsBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.limit, w.boxes["w-2"].fault = 2, busy
		o := w.options("v1.13.9")
		o.MaxUnavailable = lifecycle.Share{Count: 2}
		w.withHabits(&o)
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		w.sound()
	})
}

func TestAPlanShowsHowTheChecksStand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.9")
		w.withHabits(&o).sick = func([]string) bool { return true }
		runner, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := runner.Plan(t.Context())
		if err != nil || len(plan.Blocked()) > 0 {
			t.Fatal(plan.Blocked(), err)
		}
		seen := make([]string, 0, len(plan.Findings))
		for _, f := range plan.Findings {
			seen = append(seen, string(f.Code)+": "+f.Text)
		}
		want := []string{"check-passed: the check disks passes", "check-failed: the check ceph does not pass: HEALTH_ERR; a run waits up to 10m0s for it"}
		if diff := cmp.Diff(want, seen); diff != "" {
			t.Error(diff)
		}
		if len(w.habits.ran) > 0 || len(w.events) > 0 {
			t.Error("a plan does something:", w.habits.ran, w.events)
		}
	})
}
