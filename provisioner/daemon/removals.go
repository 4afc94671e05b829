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

// removalJob is a removal of this process. After a restart the daemon does not continue it. The person
// who requested it runs the command again.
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
	return answer, convert(plan, &answer.Plan)
}

// StartRemoval starts the removal of a node. The removal makes its own plan, and refuses to continue if
// the plan has an objection.
func (d *Daemon) StartRemoval(ctx context.Context, r web.RemovalRequest) (info web.RemovalInfo, err error) {
	l, err := d.leader()
	if err != nil {
		return web.RemovalInfo{}, err
	}
	after, err := d.opts.Store.LastEvent()
	if err != nil {
		return web.RemovalInfo{}, err
	}
	running, cancel := context.WithCancel(l.ctx) // not from ctx, because the removal outlives the request
	defer func() {
		if err != nil {
			cancel()
		}
	}()
	removal, err := d.opts.Host.Removal(running, r, web.Caller(ctx), d.pinned(running), d.published)
	if err != nil {
		return web.RemovalInfo{}, err
	}
	j := &removalJob{job: job{
		id: removal.RunID(), cluster: r.Cluster, nodes: []string{r.Node}, by: web.Caller(ctx), after: after, cancel: cancel, ended: make(chan struct{}),
	}}
	j.info = web.RemovalInfo{ID: j.id, Cluster: j.cluster, Node: r.Node, By: j.by, After: after, Active: true}
	d.mu.Lock()
	defer d.mu.Unlock()
	if other := d.removals[r.Cluster]; other != nil && other.active() {
		return web.RemovalInfo{}, web.BusyWith(other.busy())
	}
	if d.leading != l {
		return web.RemovalInfo{}, refuseLost()
	}
	d.removals[r.Cluster] = j
	l.jobs.Go(func() {
		defer cancel()
		past := store.Past{
			ID: j.id, Cluster: j.cluster, Site: d.opts.Site, Kind: string(upgrade.SoftwareRemoval), Target: r.Node, By: j.by,
			Started: time.Now(), Nodes: 1, Outcome: store.PastRunning,
		}
		d.keepPast(past)
		err := surviving(func() error { return removal.Run(running) })
		d.keepPast(endedUpgrade(past, upgrade.Result{}, err))
		d.concludeRemoval(running, j, removal, err)
	})
	return j.info, nil // the goroutine changes it only after d.mu is unlocked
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
