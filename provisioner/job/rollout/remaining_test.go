package rollout_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func (w *world) remainingNodes() (names []string) {
	for _, n := range w.run.Remaining.Nodes {
		names = append(names, n.Name)
	}
	return names
}

func TestARolloutStoresTheNodesThatItHasLeftInTheirOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 4, "v1.13.4")
		w.boxes["w-2"].fault, w.boxes["w-3"].version = rollsBack, "v1.13.9"
		o := w.options("v1.13.9")
		o.Exclude = []string{"w-4"}
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		if got, want := w.remainingNodes(), []string{"w-2", "cp-2", "cp-3", "cp-1"}; !slices.Equal(got, want) {
			t.Errorf("left are %v, want %v", got, want)
		}
	})
}

func TestTheEstimateFollowsTheMeasuredPaceAndIgnoresAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 5, "v1.13.4")
		w.boxes["w-3"].fault = otherSchematic
		o := w.options("v1.13.9")
		var expected []time.Time
		w.onCall = func(name, _ string) {
			if name == "Drain" {
				w.mu.Unlock() // holds are read meanwhile
				defer w.mu.Lock()
				time.Sleep(20 * time.Minute) // four times what the plan assumes
				expected = append(expected, w.run.Remaining.Time.Add(time.Duration(w.run.Remaining.MinutesLeft(w.run.Remaining.Time))*time.Minute))
			}
		}
		o.Timeouts.Drain = time.Hour
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		if first := expected[0].Sub(w.run.Started); first < 40*time.Minute || first > 45*time.Minute {
			t.Errorf("the first estimate for eight reboots is %v", first)
		}
		time.Sleep(24 * time.Hour)
		o.Continue, expected = true, nil
		if err := w.confirmed(o); err != nil {
			t.Fatal(err)
		}
		for _, end := range expected[len(expected)-5:] { // the nodes after the failed one
			if off := time.Since(end).Abs(); off > 10*time.Minute {
				t.Errorf("an estimate was wrong by %v", off)
			}
		}
	})
}

func TestARecordKeepsItsFailureUntilTheNodeIsUpgraded(t *testing.T) {
	t.Parallel()
	for _, withdrawn := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			w.boxes["w-1"].fault = rollsBack
			o := w.options("v1.13.9")
			if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
				t.Fatal(err)
			}
			want := ""
			if o.Continue, w.boxes["w-1"].fault = true, ""; withdrawn {
				want, o.Wanted = w.records["w-1"].Error, func(context.Context, rollout.Record) error { return errors.New("reverted") }
			}
			err := w.confirmed(o)
			if r := w.records["w-1"]; errors.Is(err, rollout.ErrWithdrawn) != withdrawn || r.State != lifecycle.Failed && r.Failure != want {
				t.Errorf("withdrawn %t: it is %s with the failure %q: %v", withdrawn, r.State, r.Failure, err)
			}
		})
	}
}
