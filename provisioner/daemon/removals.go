package daemon

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// removalJob is a removal of this process. After a restart the daemon does not continue it, because a
// person may have stopped the daemon to save the node. The person runs the command again.
type removalJob struct {
	job
	info web.RemovalInfo
}

// PlanRemoval says what the removal of a node would do.
func (d *Daemon) PlanRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalPlanAnswer, error) {
	var answer web.RemovalPlanAnswer
	if _, err := d.leader(); err != nil {
		return answer, err
	}
	_, g := d.current()
	removal, err := d.opts.Host.Removal(ctx, r, web.Caller(ctx), g, d.published)
	if err != nil {
		return answer, err
	}
	plan, err := removal.Plan(ctx)
	if err != nil {
		return answer, err
	}
	answer.Digest = plan.Digest()
	err = convert(plan, &answer.Plan)
	return answer, err
}

// StartRemoval starts the removal of a node. The removal makes its own plan, and refuses to continue if
// the plan has an objection or is not the confirmed one.
func (d *Daemon) StartRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.RemovalInfo{}, err
	}
	running, cancel := context.WithCancel(l.ctx)
	removal, err := d.opts.Host.Removal(running, r, web.Caller(ctx), d.pinned(running), d.published)
	if err != nil {
		cancel()
		return web.RemovalInfo{}, err
	}
	j := &removalJob{job: job{id: removal.RunID(), cluster: r.Cluster, nodes: []string{r.Node}, by: web.Caller(ctx), cancel: cancel}}
	past := store.Past{
		ID: j.id, Cluster: j.cluster, Site: d.opts.Site, Kind: string(upgrade.SoftwareRemoval), Target: r.Node, By: j.by,
		Started: time.Now(), Nodes: 1, Outcome: store.PastRunning,
	}
	var begun web.RemovalInfo
	err = d.start(l, &j.job, lifetime{
		occupy: func() *job {
			begun = web.RemovalInfo{ID: j.id, Cluster: j.cluster, Node: r.Node, By: j.by, After: j.after, Active: true}
			j.info = begun
			return occupy(d.removals, j)
		},
		record: func() { d.keepPast(past) },
		work:   func() error { return removal.Run(running) },
		conclude: func(err error) {
			d.keepPast(endedUpgrade(past, upgrade.Result{}, err))
			d.concludeRemoval(running, j, removal, err)
		},
	})
	if err != nil {
		return web.RemovalInfo{}, err
	}
	return begun, nil
}

func (d *Daemon) concludeRemoval(ctx context.Context, j *removalJob, removal Removal, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer close(j.ended)
	d.changes[j.cluster]++
	j.info.Active, j.info.Outcome, j.info.Remains = false, outcomeOf(ctx, err), removal.Remains()
	if err != nil {
		j.info.Error = err.Error()
	}
}

// Removals returns the newest removal of each cluster in this process.
func (d *Daemon) Removals(context.Context) ([]web.RemovalInfo, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]web.RemovalInfo, 0, len(d.removals))
	for _, j := range d.removals {
		all = append(all, j.info)
	}
	slices.SortFunc(all, func(a, b web.RemovalInfo) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return all, nil
}

// hookEnder is an Upgrade that can run the steps "after" that an interrupted removal owes.
type hookEnder interface {
	EndRemovalHooks(ctx context.Context) error
}

// endRemovalHooks is needed because the daemon does not continue a removal.
func (d *Daemon) endRemovalHooks(l *leading, name string) error {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	u, _ := d.opts.Host.Upgrade(ctx, web.UpgradeRequest{Cluster: name}, d.pinned(ctx), l.controller, d.published) // the comparison reports an error
	if ender, able := u.(hookEnder); able {
		return ender.EndRemovalHooks(ctx)
	}
	return nil
}
