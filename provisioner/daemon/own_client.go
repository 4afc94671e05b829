package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// ownEventPoll is the time between two searches for the events of other controllers. It is short,
// because these may be all events that a command shows.
const ownEventPoll = 500 * time.Millisecond

// StreamEvents implements Client.
func (o *Own) StreamEvents(ctx context.Context, s api.StreamOptions, visit func(api.Event) error) error {
	each := func(seq uint64, e store.Event) error {
		if !s.Contains(e) {
			return nil
		}
		return visit(api.Event{Seq: seq, Event: e})
	}
	if !s.Follow {
		return o.opts.Store.Replay(ctx, s.After, each)
	}
	return o.opts.Store.Follow(ctx, s.After, store.News{Next: o.events.nextStored, Poll: ownEventPoll}, each)
}

// Machines implements Client.
func (o *Own) Machines(context.Context) (*machines.Known, error) { return machines.Load(o.opts.Store) }

// Hold implements Client.
func (o *Own) Hold(ctx context.Context, cluster, node, reason string) (store.Hold, error) {
	h := store.Hold{Cluster: cluster, Node: node, Reason: reason, By: o.user, Since: time.Now().UTC()}
	return h, o.Daemon.Hold(ctx, h)
}

// by names the command in the history of a cluster.
func (o *Own) by() string { return "a command of " + o.user }

// Start implements Client.
func (o *Own) Start(ctx context.Context, r api.RunRequest) (api.RunInfo, error) {
	return o.Daemon.Start(api.OnBehalfOf(ctx, o.by()), r)
}

// Wait implements Client. If ctx ends, it interrupts the run, and returns how the run ended.
func (o *Own) Wait(ctx context.Context, id string) (api.RunInfo, error) {
	j, err := await[*installOp](ctx, o, id)
	if err != nil {
		return api.RunInfo{}, err
	}
	return o.installer.info(j)
}

// PlanUpgrade implements Client.
func (o *Own) PlanUpgrade(ctx context.Context, r api.UpgradeRequest) (answer api.UpgradePlanAnswer, err error) {
	o.rollout, answer, err = o.rollouts.previewRollout(ctx, r, o.by())
	return answer, err
}

// StartUpgrade implements Client. It starts the last plan, because this daemon has no other inventory
// and no other client that could have changed it. No daemon continues the job.
func (o *Own) StartUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error) {
	if o.rollout == nil {
		return api.UpgradeInfo{}, errPlanChanged()
	}
	j, err := o.runner.submit(context.WithoutCancel(ctx), r.Digest, func(context.Context, *leading) (*job, error) { return &job{op: o.rollout}, nil })
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	return j.upgradeInfo(), nil
}

// WaitUpgrade implements Client, like Wait. It does not read the state, whose loss may have ended the
// upgrade.
func (o *Own) WaitUpgrade(ctx context.Context, _, id string) (api.UpgradeInfo, error) {
	j, err := await[*rolloutOp](ctx, o, id)
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	info := j.upgradeInfo()
	describeRollout(j, &info)
	if info.Outcome == api.UpgradeRefused && errors.Is(j.err, rollout.ErrPull) {
		info.Outcome = api.UpgradeFailed // scripts rely on exit status 1 here, and on 3 from a service
	}
	err = convert(j.adapter.result.Nodes, &info.Nodes)
	return info, err
}

// AbandonUpgrade implements Client.
func (o *Own) AbandonUpgrade(ctx context.Context, cluster string) (api.UpgradeInfo, error) {
	return o.Daemon.AbandonUpgrade(api.OnBehalfOf(ctx, o.user), cluster)
}

// AbandonKind implements api.Controller.
func (o *Own) AbandonKind(ctx context.Context, cluster, kind string) (api.UpgradeInfo, error) {
	return o.Daemon.AbandonKind(api.OnBehalfOf(ctx, o.user), cluster, kind)
}

// PlanRemoval implements Client.
func (o *Own) PlanRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalPlanAnswer, error) {
	return o.Daemon.PlanRemoval(api.OnBehalfOf(ctx, o.user), r)
}

// StartRemoval implements Client.
func (o *Own) StartRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalInfo, error) {
	return o.Daemon.StartRemoval(api.OnBehalfOf(ctx, o.user), r)
}

// WaitRemoval implements Client, like Wait.
func (o *Own) WaitRemoval(ctx context.Context, id string) (api.RemovalInfo, error) {
	return removalJobs.wait(ctx, o, id)
}

// await returns a job when it has ended. The end of ctx interrupts the job.
func await[T operation](ctx context.Context, o *Own, id string) (typedJob[T], error) {
	jobs := jobsOf[T](o.jobs)
	i := slices.IndexFunc(jobs, func(j typedJob[T]) bool { return j.past.ID == id })
	if i < 0 {
		return typedJob[T]{}, api.NotFound("this command did not start %s", id)
	}
	defer context.AfterFunc(ctx, jobs[i].cancel)()
	<-jobs[i].ended // a job ends soon after it is cancelled
	return jobs[i], nil
}
