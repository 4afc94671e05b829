package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/internal/fault"
	"github.com/talos-provision/provision/provisioner/internal/restore"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

var _ web.Restorer = (*Own)(nil)

// restoreHost is a Host that can restore etcd.
type restoreHost interface {
	Restore(ctx context.Context, r web.RestoreRequest, by string, g source.Generation, publish func(store.Event)) (*cluster.Restore, error)
}

func (d *Daemon) newRestore(ctx context.Context, r web.RestoreRequest, by string) (*cluster.Restore, error) {
	host, able := d.opts.Host.(restoreHost)
	if !able {
		return nil, web.Unavailable(errors.New("this daemon cannot restore etcd"), "")
	}
	return host.Restore(ctx, r, by, d.pinned(ctx), d.published)
}

// PlanRestore implements web.Restorer.
func (d *Daemon) PlanRestore(ctx context.Context, r web.RestoreRequest) (web.RestorePlan, error) {
	if _, err := d.leader(); err != nil {
		return web.RestorePlan{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	work, err := d.newRestore(ctx, r, web.Caller(ctx))
	if err != nil {
		return web.RestorePlan{}, err
	}
	return work.Plan(ctx)
}

// StartRestore implements web.Restorer. Only a request leads here: the daemon neither starts nor continues a restore.
func (d *Daemon) StartRestore(ctx context.Context, r web.RestoreRequest) (web.RestoreInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.RestoreInfo{}, err
	}
	if r.Digest == "" {
		return web.RestoreInfo{}, web.Invalid(errors.New("the request has no digest"), "request a plan first, and send its digest")
	}
	running, cancel := context.WithCancel(l.ctx)
	work, err := d.newRestore(running, r, web.Caller(ctx))
	if err != nil {
		cancel()
		return web.RestoreInfo{}, err
	}
	if !d.own {
		work.Follow(d.newestGeneration)
	}
	j := &job{lane: restores, cancel: cancel, past: store.Past{ID: work.RunID(), Cluster: r.Cluster, Kind: restore.Kind, By: web.Caller(ctx)}}
	j.work = func(ctx context.Context) error {
		return work.Run(ctx, func(ctx context.Context, plan web.RestorePlan) error { return d.makeWay(ctx, j, plan) })
	}
	if err := d.start(running, l, j); err != nil {
		return web.RestoreInfo{}, err
	}
	return d.restoreInfo(j), nil
}

// makeWay suspends the cluster, and waits until its automatic jobs have ended. They must not continue by themselves
// afterwards, because the restore takes back their cordons and Leases (I19).
func (d *Daemon) makeWay(ctx context.Context, j *job, plan web.RestorePlan) error {
	d.mu.Lock()
	j.past.Target, j.past.Nodes = plan.Snapshot.Location, len(plan.ControlPlanes)
	for _, p := range plan.ControlPlanes {
		j.nodes = append(j.nodes, p.Node)
	}
	var others []*job
	for _, other := range d.jobs {
		if other != j && other.past.Cluster == plan.Cluster && other.active() {
			others = append(others, other)
		}
	}
	d.mu.Unlock()
	if i := slices.IndexFunc(others, func(o *job) bool { return !o.automatic }); i >= 0 {
		return cluster.Refused("run " + others[i].past.ID + " is working on the cluster; nothing was changed: stop it with `provision stop --cluster " + plan.Cluster + "`")
	}
	_, err := d.suspend(store.Suspension{Cluster: plan.Cluster, Cause: store.SuspendedByRequest, Reason: "restore of etcd", By: j.past.By}, stopped{})
	for _, other := range others {
		err = errors.Join(err, other.stop(ctx))
	}
	return err
}

func (d *Daemon) restoreInfo(j *job) web.RestoreInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	info := web.RestoreInfo{ID: j.past.ID, Cluster: j.past.Cluster, By: j.past.By, After: j.after, Active: j.active()}
	if !info.Active {
		info.Outcome, info.Error = j.outcome, fault.Text(j.err)
	}
	return info
}

// Restores implements web.Restorer.
func (d *Daemon) Restores(context.Context) ([]web.RestoreInfo, error) {
	d.mu.Lock()
	newest := d.newestJobs(restores)
	d.mu.Unlock()
	all := make([]web.RestoreInfo, 0, len(newest))
	for _, j := range newest {
		all = append(all, d.restoreInfo(j))
	}
	slices.SortFunc(all, func(a, b web.RestoreInfo) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return all, nil
}

// AbandonRestore implements web.Restorer.
func (d *Daemon) AbandonRestore(ctx context.Context, name string) (web.RestoreInfo, error) {
	if _, err := d.leader(); err != nil {
		return web.RestoreInfo{}, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if j := d.active(restores, name); j != nil {
		return web.RestoreInfo{}, web.BusyWith(j.busy())
	}
	record, err := restore.Load(d.opts.Store, name)
	switch {
	case err != nil:
		return web.RestoreInfo{}, err
	case record.Run == "":
		return web.RestoreInfo{}, web.NotFound("%s has no unfinished restore", name)
	}
	event := store.Event{Time: time.Now().UTC(), Run: record.Run, Cluster: name, State: string(lifecycle.Held), Message: "the restore was abandoned by " + web.Caller(ctx)}
	return web.RestoreInfo{ID: record.Run, Cluster: name}, errors.Join(restore.End(d.opts.Store, name), d.opts.Store.Tell(event))
}

// StartRestore implements web.Restorer.
func (o *Own) StartRestore(ctx context.Context, r web.RestoreRequest) (web.RestoreInfo, error) {
	return o.Daemon.StartRestore(web.OnBehalfOf(ctx, o.user), r)
}

// AbandonRestore implements web.Restorer.
func (o *Own) AbandonRestore(ctx context.Context, name string) (web.RestoreInfo, error) {
	return o.Daemon.AbandonRestore(web.OnBehalfOf(ctx, o.user), name)
}

// WaitRestore is like Wait.
func (o *Own) WaitRestore(ctx context.Context, id string) (web.RestoreInfo, error) {
	j, err := o.await(ctx, id)
	if err != nil {
		return web.RestoreInfo{}, err
	}
	return o.restoreInfo(j), nil
}
