package daemon

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// wipeOp is the operation of a wipe. Only a request leads here: the daemon neither starts nor continues one.
type wipeOp struct {
	manual  *manualJobs
	wipe    *remove.Wipe
	request api.WipeRequest
	past    store.Past
	target  record.Target
	plan    api.WipePlan
}

var wipeJobs = manualJob[api.WipeRequest, *wipeOp, api.WipeInfo]{(*manualJobs).newWipe, (*job).wipeInfo}

func (mj *manualJobs) newWipe(ctx context.Context, r api.WipeRequest, by string) (*wipeOp, error) {
	g := mj.inventory.pinned(ctx)
	target, err := mj.open.chooseTarget(g, r.Cluster, record.KindWipe, r.Node)
	if err != nil {
		return nil, err
	}
	wipe, err := mj.host.Wipe(ctx, r, g, mj.events.published)
	if err != nil {
		return nil, err
	}
	if !mj.own {
		wipe.Follow(mj.inventory.newestGeneration)
	}
	return &wipeOp{manual: mj, wipe: wipe, request: r, target: target, past: store.Past{ID: wipe.RunID(), Cluster: r.Cluster, Kind: string(rollout.SoftwareWipe), Target: r.Node, By: by, Nodes: 1}}, nil
}

// Plan implements operation.
func (o *wipeOp) Plan(ctx context.Context) (p planned, err error) {
	o.plan, err = o.wipe.Plan(ctx)
	return planned{past: o.past, digest: o.plan.Digest, changed: errRefusedSince(o.plan.Refusals), nodes: []string{o.past.Target}, touches: []string{o.past.Target}}, err
}

// Run implements operation.
func (o *wipeOp) Run(ctx context.Context) error {
	err := o.wipe.Run(ctx)
	if errors.Is(err, rollout.ErrFailed) {
		o.manual.suspender.suspendForFailure(planned{past: o.past}, nil)
	}
	return err
}

// describeOrder implements listedOp.
func (o *wipeOp) describeOrder() (record.OpenJob, bool, error) {
	r := o.request
	r.Digest = ""
	// These were only allowed for this moment.
	r.OutsideWindow = false
	r.AcceptDegradedStorage = false
	r.Disks = diskwipe.StableNames(o.plan.Disks)
	return describeNodeOrder(record.KindWipe, o.target, r, api.WipeCommand(r))
}

// settleOrders implements listedOp.
func (o *wipeOp) settleOrders(c *record.Cluster, end ending) { closeWhenDone(c, o.past.ID, end) }

// PlanWipe implements api.Controller.
func (d *Daemon) PlanWipe(ctx context.Context, r api.WipeRequest) (api.WipePlan, error) {
	op, busy, err := wipeJobs.plan(ctx, d.manual, r.Cluster, r)
	if err != nil {
		return api.WipePlan{}, err
	}
	plan := op.plan
	if busy != nil {
		plan.Refusals, plan.Steps, plan.Command, plan.Digest = []api.Obstacle{busyObstacle(busy)}, []string{}, "", ""
	}
	return plan, nil
}

// StartWipe implements api.Controller.
func (d *Daemon) StartWipe(ctx context.Context, r api.WipeRequest) (api.WipeInfo, error) {
	if r.Digest == "" {
		return api.WipeInfo{}, errNoDigest()
	}
	return wipeJobs.start(ctx, d.manual, r.Digest, r)
}

func (j *job) wipeInfo(active bool) api.WipeInfo {
	info := api.WipeInfo{ID: j.past.ID, Cluster: j.past.Cluster, Node: j.past.Target, By: j.past.By, After: j.after, Active: active}
	if !active {
		info.Outcome, info.Error = j.outcome, fault.Text(j.err)
	}
	return info
}

// Wipes implements api.Controller.
func (d *Daemon) Wipes(context.Context) ([]api.WipeInfo, error) { return wipeJobs.list(d.manual), nil }

// StartWipe implements api.Controller.
func (o *Own) StartWipe(ctx context.Context, r api.WipeRequest) (api.WipeInfo, error) {
	return o.Daemon.StartWipe(api.OnBehalfOf(ctx, o.user), r)
}

// WaitWipe is like Wait.
func (o *Own) WaitWipe(ctx context.Context, id string) (api.WipeInfo, error) {
	return wipeJobs.wait(ctx, o, id)
}
