package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// restoreOp is the operation of an etcd restore. Only a request leads here: the daemon neither starts nor continues one.
type restoreOp struct {
	manual  *manualJobs
	by      string
	request api.RestoreRequest
	restore *cluster.Restore
	plan    api.RestorePlan
}

var restoreJobs = manualJob[api.RestoreRequest, *restoreOp, api.RestoreInfo]{(*manualJobs).newRestore, (*job).restoreInfo}

func (mj *manualJobs) newRestore(ctx context.Context, r api.RestoreRequest, by string) (*restoreOp, error) {
	work, err := mj.host.Restore(ctx, r, by, mj.inventory.pinned(ctx), mj.events.published)
	if err != nil {
		return nil, err
	}
	if !mj.own {
		work.Follow(mj.inventory.newestGeneration)
	}
	return &restoreOp{manual: mj, by: by, request: r, restore: work}, nil
}

// Plan implements operation. A plan with a refusal has no digest, so no request can confirm it.
func (o *restoreOp) Plan(ctx context.Context) (p planned, err error) {
	if o.plan, err = o.restore.Plan(ctx); err != nil {
		return p, err
	}
	p = planned{digest: o.plan.Digest, changed: errRefusedSince(o.plan.Refusals), preempts: true, past: store.Past{
		ID: o.restore.RunID(), Cluster: o.plan.Cluster, Kind: record.KindRestore, Target: o.plan.Snapshot.Location, Nodes: len(o.plan.ControlPlanes), By: o.by,
	}}
	for _, controlPlane := range o.plan.ControlPlanes {
		p.nodes = append(p.nodes, controlPlane.Node)
	}
	return p, nil
}

// Run implements operation. The daemon starts no other job of the cluster while this one is active.
func (o *restoreOp) Run(ctx context.Context) error {
	if err := o.interruptAutomatic(ctx); err != nil {
		return err
	}
	o.restore.SuspendWith(o.suspend)
	return o.restore.Execute(ctx)
}

// describeOrder implements listedOp.
func (o *restoreOp) describeOrder() (record.OpenJob, bool, error) {
	r := o.request
	r.Identities = "" // I9
	r.Digest = ""
	r.Snapshot = o.plan.Snapshot.Location // a newer backup may arrive
	text, err := json.Marshal(r)
	return record.OpenJob{Kind: record.KindRestore, Request: text, Command: api.RestoreCommand(r)}, true, err
}

// settleOrders implements listedOp. A restore that has been refused before its first wipe leaves nothing to continue.
func (o *restoreOp) settleOrders(c *record.Cluster, end ending) {
	if c.Restore == nil && !end.interrupted {
		c.CloseJobs(isRestore)
	}
}

func isRestore(j record.OpenJob) bool { return j.Kind == record.KindRestore }

func (o *restoreOp) interruptAutomatic(ctx context.Context) (err error) {
	for _, other := range o.manual.jobs.activeJobs(o.plan.Cluster) {
		if other.automatic {
			err = errors.Join(err, other.interrupt(ctx))
		}
	}
	return err
}

// suspend keeps automatic jobs from continuing by themselves, because the restore takes back their cordons and Leases (I19). It
// keeps an operator's suspension, which a new one would replace.
func (o *restoreOp) suspend(context.Context) (undo func() error, err error) {
	found, err := o.manual.suspender.readSuspensions(o.manual.inventory.newestGeneration())
	if err != nil || slices.ContainsFunc(found.of(o.plan.Cluster), func(s store.Suspension) bool { return s.Cause == store.SuspendedByRequest }) {
		return func() error { return nil }, err
	}
	own, err := o.manual.suspender.suspend(store.Suspension{Cluster: o.plan.Cluster, Cause: store.SuspendedByRequest, Reason: "restore of etcd", By: o.by}, stopped{})
	return func() error {
		defer o.manual.suspender.lookAgain()
		_, err := o.manual.opts.Store.ReplaceSuspension(&own)
		return err
	}, err
}

// PlanRestore implements api.Controller.
func (d *Daemon) PlanRestore(ctx context.Context, r api.RestoreRequest) (api.RestorePlan, error) {
	op, busy, err := restoreJobs.plan(ctx, d.manual, r.Cluster, r)
	if err != nil {
		return api.RestorePlan{}, err
	}
	plan := op.plan
	if busy != nil {
		plan.Refusals = slices.Insert(plan.Refusals, 0, busyObstacle(busy))
		plan.Steps, plan.Digest = []string{}, ""
	}
	return plan, nil
}

// StartRestore implements api.Controller.
func (d *Daemon) StartRestore(ctx context.Context, r api.RestoreRequest) (api.RestoreInfo, error) {
	if r.Digest == "" {
		return api.RestoreInfo{}, errNoDigest()
	}
	return restoreJobs.start(ctx, d.manual, r.Digest, r)
}

func (j *job) restoreInfo(active bool) api.RestoreInfo {
	info := api.RestoreInfo{ID: j.past.ID, Cluster: j.past.Cluster, By: j.past.By, After: j.after, Active: active}
	if !active {
		info.Outcome, info.Error = j.outcome, fault.Text(j.err)
	}
	return info
}

// Restores implements api.Controller.
func (d *Daemon) Restores(context.Context) ([]api.RestoreInfo, error) {
	return restoreJobs.list(d.manual), nil
}

// AbandonRestore implements api.Controller.
func (d *Daemon) AbandonRestore(ctx context.Context, name string) (info api.RestoreInfo, err error) {
	if _, err := d.leadership.leader(); err != nil {
		return api.RestoreInfo{}, err
	}
	err = excludeKind[*restoreOp](d.jobs, name, func() error {
		info, err = d.manual.abandonRestore(ctx, name)
		return err
	})
	if errors.Is(err, api.ErrNotFound) {
		if unbegun, errClose := d.closeUnbegun(ctx, name, isRestore); unbegun.Run != "" || errClose != nil {
			return api.RestoreInfo{ID: unbegun.Run, Cluster: name}, errClose
		}
	}
	return info, err
}

func (mj *manualJobs) abandonRestore(ctx context.Context, name string) (api.RestoreInfo, error) {
	registry := mj.registry(mj.inventory.newestGeneration())
	record, err := clusters.LoadRestore(registry, name)
	switch {
	case err != nil:
		return api.RestoreInfo{}, err
	case record.Run == "":
		return api.RestoreInfo{}, api.NotFound("%s has no unfinished restore", name)
	}
	event := store.Event{Time: time.Now().UTC(), Run: record.Run, Cluster: name, State: string(lifecycle.Held), Message: "the restore was abandoned by " + api.Caller(ctx)}
	info := api.RestoreInfo{ID: record.Run, Cluster: name, Snapshot: record.Snapshot, Empty: record.Emptied(), Recovering: record.First}
	return info, errors.Join(clusters.EndRestore(registry, name), mj.opts.Store.Tell(event))
}

// StartRestore implements api.Controller.
func (o *Own) StartRestore(ctx context.Context, r api.RestoreRequest) (api.RestoreInfo, error) {
	return o.Daemon.StartRestore(api.OnBehalfOf(ctx, o.user), r)
}

// AbandonRestore implements api.Controller.
func (o *Own) AbandonRestore(ctx context.Context, name string) (api.RestoreInfo, error) {
	return o.Daemon.AbandonRestore(api.OnBehalfOf(ctx, o.user), name)
}

// WaitRestore is like Wait.
func (o *Own) WaitRestore(ctx context.Context, id string) (api.RestoreInfo, error) {
	return restoreJobs.wait(ctx, o, id)
}
