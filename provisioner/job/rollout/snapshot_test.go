package rollout_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

func TestI18AWaivedSnapshotIsStoredWithTheApprovalAndOnlyServesAPerson(t *testing.T) {
	t.Parallel()
	for _, automatic := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, taken := newWorld(t, 3, 1, "v1.13.4"), 0
			o := w.options("v1.13.9")
			o.Snapshots, w.broken["Snapshot"] = safe{w, &taken}, errors.New("no space left on device")
			if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrParked) {
				t.Fatal(err)
			}
			w.run.Approved.Accepted = append(w.run.Approved.Accepted, approval.NoSnapshot)
			o.Continue, o.Automatic = true, automatic
			_, err := w.upgrade(o)
			if errors.Is(err, rollout.ErrParked) != automatic || (err == nil) == automatic || taken != 0 {
				t.Errorf("automatic %t: %v, after %d snapshots", automatic, err, taken)
			}
		})
	}
}

func TestThePlanShowsAWaivedSnapshotAsAnAcceptedRisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, taken := newWorld(t, 3, 1, "v1.13.4"), 0
		o := w.options("v1.13.9")
		o.Snapshots, o.Accepted = safe{w, &taken}, []approval.Risk{approval.NoSnapshot}
		r, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := r.Plan(t.Context())
		if err != nil || plan.Snapshot != "" || !slices.ContainsFunc(plan.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeNoSnapshot }) {
			t.Errorf("%v, with the snapshot %q and %+v", err, plan.Snapshot, plan.Findings)
		}
		if _, err := r.Run(t.Context()); err != nil || taken != 0 || !slices.Contains(w.run.Approved.Accepted, approval.NoSnapshot) {
			t.Errorf("%v, after %d snapshots: %+v", err, taken, w.run.Approved)
		}
	})
}
