package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// ownEventPoll is the time between two searches for the events of other controllers. It is short,
// because these may be all events that a command shows.
const ownEventPoll = 500 * time.Millisecond

// StreamEvents implements Client.
func (o *Own) StreamEvents(ctx context.Context, s web.StreamOptions, visit func(web.Event) error) error {
	each := func(seq uint64, e store.Event) error {
		if !s.Contains(e) {
			return nil
		}
		return visit(web.Event{Seq: seq, Event: e})
	}
	if !s.Follow {
		return o.opts.Store.Replay(ctx, s.After, each)
	}
	return o.opts.Store.Follow(ctx, s.After, store.News{Next: o.nextStored, Poll: ownEventPoll}, each)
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
func (o *Own) Start(ctx context.Context, r web.RunRequest) (web.RunInfo, error) {
	return o.Daemon.Start(web.OnBehalfOf(ctx, o.by()), r)
}

// Wait implements Client. If ctx ends, it interrupts the run, and returns how the run ended.
func (o *Own) Wait(ctx context.Context, id string) (web.RunInfo, error) {
	j, err := o.await(ctx, id)
	if err != nil {
		return web.RunInfo{}, err
	}
	return o.info(j)
}

// PlanUpgrade implements Client.
func (o *Own) PlanUpgrade(ctx context.Context, r web.UpgradeRequest) (web.UpgradePlanAnswer, error) {
	u, plan, err := o.planUpgrade(ctx, r, false)
	if err != nil {
		return web.UpgradePlanAnswer{}, err
	}
	o.upgrade, o.upgradePlan = u, plan
	return upgradeAnswer(plan)
}

// StartUpgrade implements Client. It starts the last plan, because this daemon has no other inventory
// and no other client that could have changed it.
func (o *Own) StartUpgrade(_ context.Context, r web.UpgradeRequest) (web.UpgradeInfo, error) {
	l, err := o.leader()
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	u, plan := o.upgrade, o.upgradePlan
	if u == nil || upgradeDigest(plan) != r.Digest {
		return web.UpgradeInfo{}, refuseChangedUpgrade()
	}
	running, cancel := context.WithCancel(l.ctx)
	j := o.rolloutJob(u, r, plan, o.by(), cancel)
	if err := o.start(running, l, j); err != nil { // no daemon continues it
		return web.UpgradeInfo{}, err
	}
	return j.upgradeInfo(), nil
}

// WaitUpgrade implements Client, like Wait. It does not read the state, whose loss may have ended the
// upgrade.
func (o *Own) WaitUpgrade(ctx context.Context, _, id string) (web.UpgradeInfo, error) {
	j, err := o.await(ctx, id)
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	info := j.upgradeInfo()
	j.describe(&info)
	if info.Outcome == web.UpgradeRefused && errors.Is(j.err, upgrade.ErrPull) {
		info.Outcome = web.UpgradeFailed // scripts rely on exit status 1 here, and on 3 from a service
	}
	err = convert(j.result.Nodes, &info.Nodes)
	return info, err
}

// AbandonUpgrade implements Client.
func (o *Own) AbandonUpgrade(ctx context.Context, cluster string) (web.UpgradeInfo, error) {
	return o.Daemon.AbandonUpgrade(web.OnBehalfOf(ctx, o.user), cluster)
}

// AbandonKind implements web.KindAbandoner.
func (o *Own) AbandonKind(ctx context.Context, cluster, kind string) (web.UpgradeInfo, error) {
	return o.Daemon.AbandonKind(web.OnBehalfOf(ctx, o.user), cluster, kind)
}

// PlanRemoval implements Client.
func (o *Own) PlanRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalPlanAnswer, error) {
	return o.Daemon.PlanRemoval(web.OnBehalfOf(ctx, o.user), r)
}

// StartRemoval implements Client.
func (o *Own) StartRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalInfo, error) {
	return o.Daemon.StartRemoval(web.OnBehalfOf(ctx, o.user), r)
}

// WaitRemoval implements Client, like Wait.
func (o *Own) WaitRemoval(ctx context.Context, id string) (web.RemovalInfo, error) {
	j, err := o.await(ctx, id)
	if err != nil {
		return web.RemovalInfo{}, err
	}
	return j.removalInfo(false), nil
}

// await returns a job when it has ended. The end of ctx interrupts the job.
func (o *Own) await(ctx context.Context, id string) (*job, error) {
	o.mu.Lock()
	j := o.jobs[id]
	o.mu.Unlock()
	if j == nil {
		return nil, web.NotFound("this command did not start %s", id)
	}
	defer context.AfterFunc(ctx, j.cancel)()
	<-j.ended // a job ends soon after it is cancelled
	return j, nil
}
