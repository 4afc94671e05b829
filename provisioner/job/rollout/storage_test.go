package rollout_test

import (
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// volume has a replica on each worker of a database. After the start of a node's pod, its replica needs some time to catch up.
type volume struct {
	*database
	rebuild time.Duration
	// lost is the number of further replicas that never come back.
	lost int
	// mostStale is the highest number of replicas that were behind when a node was cordoned.
	mostStale int
}

func newVolume(t *testing.T, rebuild time.Duration) (*volume, rollout.Options) {
	t.Helper()
	d, o := newDatabase(t)
	v := &volume{database: d, rebuild: rebuild}

	d.storage = func() workloads.Storage {
		now := workloads.Storage{Awaited: []string{"Longhorn"}}
		if missing := v.countStale() + v.lost; missing > 0 {
			now.Faults = []workloads.Fault{{Key: "pvc-1", Missing: missing, Text: "pvc-1 lacks a replica"}}
		}

		return now
	}
	d.onCall = func(call, node string) {
		if call == "Cordon" && !d.box(node).k.Unschedulable {
			v.mostStale = max(v.mostStale, v.countStale())
		}
	}

	return v, o
}

func (v *volume) countStale() (stale int) {
	for name, readyAt := range v.readyAt {
		if v.boxes[name].role == rollout.Worker && time.Now().Before(readyAt.Add(v.rebuild)) {
			stale++
		}
	}

	return stale
}

// planAndRun runs the rollout unless its plan refuses it, as a command does.
func (v *volume) planAndRun(o rollout.Options) (plan rollout.Plan, err error) {
	r, err := rollout.New(o)
	if err == nil {
		plan, err = r.Plan(v.t.Context())
	}
	if err != nil || len(plan.Blocked()) > 0 {
		return plan, errors.Join(err, rollout.ErrParked)
	}

	_, err = v.carryOut(func() (*rollout.Runner, error) { return r, nil })

	return plan, err
}

func TestI27TheNextNodeWaitsUntilTheDataHasRecovered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, o := newVolume(t, time.Hour)

		plan, err := v.planAndRun(o)
		if err != nil || v.mostStale > 0 || v.countStale() > 0 {
			t.Errorf("%d replicas were behind at a cordon, and %d at the end: %v", v.mostStale, v.countStale(), err)
		}
		if findingOf(plan, finding.CodeCheckPassed).Text == "" {
			t.Errorf("the plan does not name the storage: %v", plan.Findings)
		}
	})
}

func TestI27AKillAtAnyStateWriteCostsNoSecondCopyOfTheData(t *testing.T) {
	t.Parallel()
	for write, killed := 1, true; killed; write++ {
		synctest.Test(t, func(t *testing.T) {
			v, o := newVolume(t, 20*time.Minute)
			writes := 0
			v.onRecord = func(r rollout.Record) {
				if r.Node == "w-1" {
					writes++
				}
				if writes == write && r.Node == "w-1" {
					v.killAt = v.calls + 1
				}
			}

			_, err := v.planAndRun(o)
			killed = errors.Is(err, errKilled)
			if killed {
				o.Continue = true
				_, err = v.planAndRun(o)
			}

			if err != nil || v.mostStale > 0 || write == 1 && !killed {
				t.Errorf("killed at write %d, %d replicas were behind at a cordon: %v", write, v.mostStale, err)
			}
		})
	}
}

func TestI27DegradedDataNeedsConsentWhichCoversNoFurtherLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, o := newVolume(t, 20*time.Minute)
		v.lost = 1

		plan, _ := v.planAndRun(o)
		if blocked := plan.Blocked(); len(blocked) != 1 || blocked[0].Code != finding.CodeStorageDegraded {
			t.Fatalf("the plan is blocked by %v", blocked)
		}

		o.Accepted = []approval.Risk{approval.DegradedStorage}
		if _, err := v.planAndRun(o); err != nil || v.mostStale > 0 {
			t.Errorf("%d replicas were behind at a cordon: %v", v.mostStale, err)
		}
		v.upgradedTo("v1.13.9")
	})
}

func TestI27DataThatDoesNotRecoverStopsTheRolloutUntilThatIsAccepted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, o := newVolume(t, time.Minute)
		v.onRecord = func(r rollout.Record) {
			if r.Node == "w-1" && r.State == lifecycle.Rebooting {
				v.lost = 1
			}
		}

		for _, o.Continue = range []bool{false, true} {
			_, err := v.planAndRun(o)
			if v.records["w-1"].Verdict != rollout.VerdictStorage || v.boxes["w-2"].boot > 0 || v.boxes["w-1"].k.Unschedulable {
				t.Fatalf("continued %t: %v", o.Continue, err)
			}
		}

		o.Accepted = []approval.Risk{approval.DegradedStorage}
		if _, err := v.planAndRun(o); err != nil || v.boxes["w-1"].boot != 1 {
			t.Errorf("w-1 has booted %d times: %v", v.boxes["w-1"].boot, err)
		}
		v.upgradedTo("v1.13.9")
	})
}

func TestTheWaitForStorageLastsAsLongAsItMakesProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		d.storage = func() (now workloads.Storage) {
			const hours = 9
			if back := d.readyAt["w-1"]; !back.IsZero() && time.Since(back) < hours*time.Hour {
				now.Faults = []workloads.Fault{{Key: "PG_DEGRADED", Missing: hours - int(time.Since(back).Hours())}}
			}

			return now
		}

		if _, err := d.upgrade(o); err != nil {
			t.Error(err)
		}
	})
}

func TestTheOnlyNodeOfAClusterDoesNotWaitForFurtherCopies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, o := newVolume(t, time.Minute)
		v.lost = 2
		maps.DeleteFunc(v.boxes, func(name string, _ *box) bool { return name != "cp-1" })
		o.SingleNode = true

		if plan, err := v.planAndRun(o); err != nil {
			t.Errorf("%v: %v", plan.Blocked(), err)
		}
	})
}

func TestAChangeWithoutARebootDoesNotAskTheStorage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v, o := newVolume(t, time.Minute)
		v.lost = 1
		o.Configs = configsOf(v.world, "new/")

		if plan, _, err := applyPlan(v.world, o); err != nil || len(plan.Blocked()) > 0 {
			t.Errorf("%v: %v", plan.Blocked(), err)
		}
	})
}

func TestI24ARevertIsNotBlockedByTheStorageThatTheChangeHasBroken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		d.storage = func() (now workloads.Storage) {
			if b := d.boxes["w-2"]; b.boot > 0 && b.active().late == "new" {
				now.Faults = []workloads.Fault{{Key: "pvc-1", Missing: 1}}
			}

			return now
		}

		o = breakNode(d.world, o, "/new", "/")
		abandon(d.world, o)
		if plan, _, err := applyPlan(d.world, o); err != nil || len(plan.Blocked()) > 0 {
			t.Fatalf("%v: %v", plan.Blocked(), err)
		}
		wantRepaired(d.world, "/")
	})
}
