package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// guardWith evicts the database's pod from each node, and then keeps a further pod there until mayLeave is true.
func (d *database) guardWith(mayLeave func(node string, limit *workloads.DrainClock) bool) {
	d.evict = func(ctx context.Context, node string, o workloads.Drain) error {
		if err := d.Drain(ctx, node, 0, nil); err != nil {
			return err
		}

		limited, stop := o.Clock.Limit(ctx)
		defer stop()

		for {
			var hasLeft bool
			d.with(func() { hasLeft = mayLeave(node, o.Clock) })
			if hasLeft {
				return nil
			}
			if err := clock.Sleep(limited, time.Second); err != nil {
				return err
			}
		}
	}
}

func TestI27ADrainThatCannotEndIsUndoneAlsoAfterAKill(t *testing.T) {
	t.Parallel()
	for write, killed := 1, true; killed; write++ {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			isStuck := true
			d.guardWith(func(node string, _ *workloads.DrainClock) bool {
				if !d.box(node).k.Unschedulable {
					t.Errorf("killed at write %d, %s is drained without a cordon", write, node)
				}

				return node != "k-w-1" || !isStuck
			})
			writes := 0
			d.onRecord = func(r rollout.Record) {
				if r.Node == "w-1" {
					writes++
				}
				if writes == write && r.Node == "w-1" {
					d.killAt = d.calls + 1
				}
			}

			_, err := d.upgrade(o)
			o.Continue = true
			if killed = errors.Is(err, errKilled); killed {
				_, err = d.upgrade(o)
			}

			first := d.boxes["w-1"]
			if d.records["w-1"].Verdict != rollout.VerdictDrain || first.k.Unschedulable || d.countReady() != 3 || first.boot > 0 {
				t.Fatalf("killed at write %d, cordoned %t with %d Ready pods: %v", write, first.k.Unschedulable, d.countReady(), err)
			}

			isStuck = false
			d.onRecord = nil
			d.killAt = 0
			if _, err := d.upgrade(o); err != nil || d.fewest != 2 {
				t.Errorf("killed at write %d, %d pods stayed Ready: %v", write, d.fewest, err)
			}
		})
	}
}

func TestADrainLastsAsLongAsPodsLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		began := map[string]time.Time{}
		d.guardWith(func(node string, limit *workloads.DrainClock) bool {
			if began[node].IsZero() {
				began[node] = time.Now()
			}

			left := 6 - int(time.Since(began[node])/(4*time.Minute))
			limit.NoteLeft(left)

			return left == 0
		})

		if _, err := d.upgrade(o); err != nil {
			t.Error(err)
		}
	})
}

func TestTheTimeOfADrainDoesNotCountWhileAnotherNodeIsDown(t *testing.T) {
	t.Parallel()
	for name, isFirstStuck := range map[string]bool{"the other node reboots": false, "both drains are stuck": true} {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			d.limit = 2
			d.boxes["w-1"].takes = 19 * time.Minute
			o.MaxUnavailable = lifecycle.Share{Count: 2}
			d.guardWith(func(node string, _ *workloads.DrainClock) bool {
				switch node {
				case "k-w-1":
					return !isFirstStuck
				case "k-w-2":
					return d.boxes["w-1"].boot > 0 && d.isReady(d.boxes["w-1"])
				}

				return true
			})

			_, err := d.upgrade(o)
			if isCordoned := d.boxes["w-1"].k.Unschedulable || d.boxes["w-2"].k.Unschedulable; isCordoned || (err != nil) != isFirstStuck {
				t.Errorf("%s: cordoned %t: %v", name, isCordoned, err)
			}
		})
	}
}
