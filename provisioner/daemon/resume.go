package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// resumeRuns continues the unfinished runs of this site. They are from a daemon that died, or from this
// one before the state became unavailable.
func (d *Daemon) resumeRuns(l *leading) {
	for _, r := range d.endDeparted(l) {
		due := r.Daemon && !r.Stopped && !d.isBusy(r.Cluster) && !d.pauses(r.Cluster)
		if due && (!r.Automatic || d.refuseSuspended(r.Cluster) == nil) {
			d.resumeRun(l, r)
		}
	}
}

// resumePatience limits how long booting machines wait until the interrupted runs are planned again.
// BMCs that do not answer must not delay all other machines.
const resumePatience = 45 * time.Second

// resumeFirst continues the interrupted runs, and returns when they have their nodes.
func (d *Daemon) resumeFirst(l *leading) {
	bounded, cancel := context.WithTimeout(l.ctx, resumePatience)
	defer cancel()
	planned := make(chan struct{})
	l.jobs.Go(func() {
		defer close(planned)
		if d.opts.Store.Alive() == nil {
			d.resumeRuns(l)
		}
	})
	select {
	case <-planned:
	case <-bounded.Done():
		return
	}
	d.mu.Lock()
	runs := activeJobsOf[*installOp](d)
	d.mu.Unlock()
	for _, j := range runs {
		select {
		case <-j.adapter.enlisted:
		case <-j.ended:
		case <-bounded.Done():
		}
	}
}

// resumeRun plans an unfinished run again and continues it. A reinstallation that had not begun is left
// out, because the person who confirmed it may not expect it any more (I2). It has begun if the run
// powered off the machine to wipe it.
func (d *Daemon) resumeRun(l *leading, r store.Run) {
	settings, g := d.current()
	until, err := install.ParseGoal(r.Until)
	if err != nil {
		until = ""
	}
	limit, err := lifecycle.ParseShare(r.MaxFailures)
	if err != nil {
		limit = lifecycle.Share{}
	}
	request := install.Request{
		Cluster: r.Cluster, Until: until, MaxFailures: limit, Daemon: true, Automatic: r.Automatic, InstallPoweredOn: settings.InstallPoweredOn,
		AllAtOnce: r.AllAtOnce, AcceptDataLoss: r.AcceptDataLoss, WipeVolumes: r.WipeVolumes, Continued: true,
	}
	var plan install.Plan
	if request.Selected, request.Reinstall, err = nodesOf(l.controller, d.opts.Store, g.Tree, r); err == nil {
		plan, err = l.controller.Plan(l.ctx, request)
	}
	if err == nil {
		_, err = d.launch(l, plan, "this daemon, which continues it", r.Automatic, nil)
	}
	switch {
	case err == nil:
		d.opts.Log.Info("resuming an unfinished run", "run", r.ID, "cluster", r.Cluster)
	case l.ctx.Err() == nil && !errors.Is(err, web.ErrBusy):
		d.opts.Log.Error("an unfinished run could not be resumed; retrying", "run", r.ID, "cluster", r.Cluster, "error", err)
	}
}

// nodesOf returns the nodes whose machines a run works on, even if they have other names now (I11).
// begun says which of them the run has begun to reinstall.
func nodesOf(c *install.Controller, state *store.Store, tree *inventory.Tree, r store.Run) (nodes []inventory.Node, begun map[string]bool, err error) {
	known, err := machines.Load(state)
	if err != nil {
		return nil, nil, err
	}
	reinstalls, err := c.BegunReinstalls(r)
	if err != nil {
		return nil, nil, err
	}
	named := known.Named(tree.Nodes, r.Cluster, r.Nodes)
	nodes, begun = make([]inventory.Node, 0, len(named)), map[string]bool{}
	for _, id := range r.Nodes {
		if n, found := named[id]; found {
			nodes = append(nodes, n)
			begun[n.ID()] = reinstalls[id]
		}
	}
	return nodes, begun, nil
}
