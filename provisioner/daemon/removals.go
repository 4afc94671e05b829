package daemon

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// removalOp is the operation of a removal. After a restart the daemon does not continue it, because a person may have stopped
// the daemon to save the node.
type removalOp struct {
	manual  *manualJobs
	removal Removal
	request api.RemovalRequest
	past    store.Past
	target  record.Target
	plan    remove.RemovalPlan
}

var removalJobs = manualJob[api.RemovalRequest, *removalOp, api.RemovalInfo]{(*manualJobs).newRemoval, (*job).removalInfo}

func (mj *manualJobs) newRemoval(ctx context.Context, r api.RemovalRequest, by string) (*removalOp, error) {
	g := mj.inventory.pinned(ctx)
	target, err := mj.open.chooseTarget(g, r.Cluster, record.KindRemoval, r.Node)
	if err != nil {
		return nil, err
	}
	removal, err := mj.host.Removal(ctx, r, by, g, mj.events.published)
	if err != nil {
		return nil, err
	}
	if err := mj.open.refuseOtherRemoval(r); err != nil {
		return nil, err
	}
	if !mj.own {
		removal.Follow(mj.inventory.newestGeneration)
	}
	past := store.Past{ID: removal.RunID(), Cluster: r.Cluster, Kind: string(rollout.SoftwareRemoval), Target: r.Node, By: by, Nodes: 1}
	return &removalOp{manual: mj, removal: removal, request: r, target: target, past: past}, nil
}

// Plan implements operation.
func (o *removalOp) Plan(ctx context.Context) (p planned, err error) {
	o.plan, err = o.removal.Plan(ctx)
	p = planned{past: o.past, nodes: []string{o.request.Node}, touches: []string{o.request.Node}}
	if o.request.Digest != "" { // the released API accepts a removal without one
		p.digest = o.plan.Digest()
	}
	return p, err
}

// Run implements operation. The removal plans once more while it holds the cluster's locks (I15).
func (o *removalOp) Run(ctx context.Context) error {
	err := o.removal.Run(ctx)
	if err == nil {
		o.manual.releaseRemovedNode(ctx, o.request.Cluster, o.request.Node)
	}
	_, outcome := withOutcome(o.past, err)
	if halfRemoved := outcome == api.UpgradeFailed && ctx.Err() == nil; halfRemoved || errors.Is(err, rollout.ErrFailed) {
		o.manual.suspender.suspendForFailure(planned{past: o.past}, nil)
	}
	return err
}

// describeOrder implements listedOp.
func (o *removalOp) describeOrder() (record.OpenJob, bool, error) {
	r := o.request
	r.Digest = ""
	// These were only allowed for this moment.
	r.OutsideWindow = false
	r.AcceptDegradedStorage = false
	return describeNodeOrder(record.KindRemoval, o.target, r, api.RemovalCommand(r))
}

// settleOrders implements listedOp.
func (o *removalOp) settleOrders(c *record.Cluster, end ending) { closeWhenDone(c, o.past.ID, end) }

// PlanRemoval says what the removal of a node would do.
func (d *Daemon) PlanRemoval(ctx context.Context, r api.RemovalRequest) (answer api.RemovalPlanAnswer, err error) {
	op, busy, err := removalJobs.plan(ctx, d.manual, r.Cluster, r)
	if err != nil {
		return answer, err
	}
	op.plan.Findings, answer.Digest = withBusy(op.plan.Findings, busy), op.plan.Digest()
	err = convert(op.plan, &answer.Plan)
	return answer, err
}

// StartRemoval starts the removal of a node.
func (d *Daemon) StartRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalInfo, error) {
	if r.WipeDataDisks != "" && r.Digest == "" {
		return api.RemovalInfo{}, errNoDigest()
	}
	return removalJobs.start(ctx, d.manual, r.Digest, r)
}

func (j *job) removalInfo(active bool) api.RemovalInfo {
	info := api.RemovalInfo{ID: j.past.ID, Cluster: j.past.Cluster, Node: j.past.Target, By: j.past.By, After: j.after, Active: active}
	if op, ok := j.op.(*removalOp); ok && !active {
		info.Outcome, info.Error, info.Remains = j.outcome, fault.Text(j.err), op.removal.Remains()
	}
	return info
}

// Removals returns the newest removal of each cluster in this process.
func (d *Daemon) Removals(context.Context) ([]api.RemovalInfo, error) {
	return removalJobs.list(d.manual), nil
}

// endRemovalHooks is needed because the daemon does not continue a removal.
func (ro *rolloutRunner) endRemovalHooks(l *leading, name string) error {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()

	u, err := ro.newUpgrade(ctx, l, api.UpgradeRequest{Cluster: name}, ro.inventory.pinned(ctx))
	if err != nil {
		return nil // the comparison reports it
	}

	return u.EndRemovalHooks(ctx)
}

// endRemovals ends the holds of the removed nodes that a generation has set to install: false, or has deleted.
func endRemovals(state *store.Store, g source.Generation) error {
	return errors.Join(machines.EndRemovals(state, g.Tree.Nodes), machines.DeleteLeftovers(state, g.Tree.Nodes))
}

// leftovers returns what endRemovals will delete, which a command that only reads cannot do.
func (o *Own) leftovers() (machines.Leftovers, error) {
	if g := o.inventory.newestGeneration(); g.Tree != nil {
		return machines.FindLeftovers(o.opts.Store, g.Tree.Nodes)
	}
	return machines.Leftovers{}, nil
}

// Holds leaves out those of removed nodes whose files were deleted.
func (o *Own) Holds(ctx context.Context) ([]store.Hold, error) {
	holds, err := o.Daemon.Holds(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(holds, func(h store.Hold) bool { return h.Removed }) {
		return holds, nil // a running command polls this, and leftovers reads every machine
	}
	left, err := o.leftovers()
	return slices.DeleteFunc(holds, func(h store.Hold) bool {
		return slices.ContainsFunc(left.Holds, func(ended store.Hold) bool { return ended.MachineID() == h.MachineID() })
	}), err
}
