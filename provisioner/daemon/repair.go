package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// errUnfinished is wrapped by the error about a rollout that the daemon does not continue by itself.
var errUnfinished = errors.New("is unfinished")

// mayCure reports whether an automatic config change can go on although a rollout is unfinished. It either repairs a node that
// a config has broken, and so continues the rollout that has failed, or preempts one of another kind.
func (ro *rolloutRunner) mayCure(ctx context.Context, r api.UpgradeRequest) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	op, err := ro.planRollout(ctx, r, "", true)
	if err != nil {
		return false
	}
	preempts := op.plan.Continues == "" && op.plan.Has(rollout.ActionUpgrade)
	return op.plan.Repairs() || preempts
}

// isCorrected reports whether a commit has withdrawn the change of a failed job while that still waited for its node. A
// suspension would wait for a commit that has been made already (I19).
func (o *rolloutOp) isCorrected() bool {
	g := o.rollouts.inventory.newestGeneration()
	defer g.Pin()()
	run, err := lastRun(o.rollouts.opts.Store, o.plan.Cluster)
	// An exec: patch may print anything, so another config alone proves no correction. The ID of a folder leaves out its patches.
	reloaded := g.Commit == nil && o.rollouts.inventory.countReloads() != o.reloads
	edited := g.ID != o.generation.ID || reloaded || o.plan.Withdrawn != "" || slices.ContainsFunc(o.result.Nodes, wasEndedByRevert)
	if err != nil || !run.Follows || o.request.Config && !edited {
		return false
	}
	return o.rollouts.suspender.hasWithdrawn(g, o.plan.Cluster, stoppedPlan(o.plan).narrowToFailed(o.result.Nodes), true) || o.rollouts.suspender.isWithdrawnRun(g, run)
}

func wasEndedByRevert(r rollout.Record) bool {
	return r.Error != "" && r.Reverted
}

// recoversNode reports whether the rollout begins with a node that an upgrade has lost.
func (o *rolloutOp) recoversNode() bool {
	return o.request.Method == cluster.MethodPXE && o.plan.Repairs() && cluster.Admit(o.plan, o.request.Continue) == nil
}

// giveUpReplaced ends the upgrade that has lost the node which this rollout recovers. Its suspension stays.
func (o *rolloutOp) giveUpReplaced(ctx context.Context) error {
	name, id := o.plan.Cluster, o.plan.Replaces
	if id == "" || !o.recoversNode() {
		return nil
	}
	if _, err := o.upgrade.Abandon(ctx); err != nil {
		return err
	}
	o.rollouts.events.announce(name, id, lifecycle.Held, "the upgrade "+id+" was given up by "+cmp.Or(o.by, "an operator")+", to recover a node that it has lost", nil)
	return o.rollouts.closeRollout(name, id)
}
