package daemon

import (
	"context"
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/clusters"
)

func TestAGuestCanNeitherStartNorAbandonARestore(t *testing.T) {
	t.Parallel()
	state := openState(t)
	err := attend(t, state, &fakeHost{state: state}, Works, func(ctx context.Context, o *Own) error {
		if err := (clusters.Restore{Run: "r1", First: "n1"}).Save(o.registry(o.inventory.newestGeneration()), "demo"); err != nil {
			return err
		}
		guest := o.Guests(t.Context(), "demo")
		_, errPlan := guest.PlanRestore(ctx, api.RestoreRequest{Cluster: "demo"})
		_, errStart := guest.StartRestore(ctx, api.RestoreRequest{Cluster: "demo", Digest: "d"})
		_, errAbandon := guest.AbandonRestore(ctx, "demo")
		for _, err := range []error{errPlan, errStart, errAbandon} {
			if !errors.Is(err, api.ErrBusy) {
				t.Errorf("a guest gets %v", err)
			}
		}
		info, err := o.AbandonRestore(ctx, "demo")
		if info.ID != "r1" || info.Recovering != "n1" {
			t.Errorf("the command itself abandons %+v", info)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestARestoreTakesBackOnlyItsOwnSuspension(t *testing.T) {
	t.Parallel()
	state := openState(t)
	err := attend(t, state, &fakeHost{state: state}, Works, func(ctx context.Context, o *Own) error {
		op := &restoreOp{manual: o.manual, by: "ada", plan: api.RestorePlan{Cluster: "demo"}}
		for others := range 2 {
			undo, err := op.suspend(ctx)
			if err != nil {
				return err
			}
			if o.suspender.refuseSuspended("demo") == nil {
				t.Error("the cluster is not suspended")
			}
			if err := undo(); err != nil {
				return err
			}
			if left, err := o.Suspensions(ctx); err != nil || len(left) != others || others > 0 && left[0].Reason != "storage" {
				t.Errorf("with %d of an operator, these are left: %+v, %v", others, left, err)
			}
			if _, err := o.Suspend(ctx, "demo", "storage"); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
