package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// resumeRuns continues the unfinished runs of this site. They are from a daemon that died, or from this
// one before the state became unavailable.
func (in *installer) resumeRuns(l *leading) {
	for _, r := range in.endDeparted(l) {
		due := r.Daemon && !r.Stopped && !in.jobs.isBusy(r.Cluster) && !in.backoffs.pauses(r.Cluster)
		if due && (!r.Automatic || in.suspender.refuseSuspended(r.Cluster) == nil) {
			in.resumeRun(l, r)
		}
	}
}

// resumePatience limits how long booting machines wait until the interrupted runs are planned again.
// BMCs that do not answer must not delay all other machines.
const resumePatience = 45 * time.Second

// resumeFirst continues the interrupted runs, and returns when they have their nodes.
func (in *installer) resumeFirst(l *leading) {
	bounded, cancel := context.WithTimeout(l.ctx, resumePatience)
	defer cancel()
	planned := make(chan struct{})
	l.jobs.Go(func() {
		defer close(planned)
		if in.opts.Store.Alive() == nil {
			in.resumeRuns(l)
		}
	})
	select {
	case <-planned:
	case <-bounded.Done():
		return
	}
	for _, j := range activeJobsOf[*installOp](in.jobs) {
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
func (in *installer) resumeRun(l *leading, r store.Run) {
	settings := in.settings.get()
	g := in.inventory.newestGeneration()
	until, err := api.ParseGoal(r.Until)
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
	if request.Selected, request.Reinstall, err = nodesOf(l.controller, in.opts.Store, g.Tree, r); err == nil {
		plan, err = l.controller.Plan(l.ctx, request)
	}
	if err == nil {
		_, err = in.launch(l, plan, "this daemon, which continues it", r.Automatic, nil)
	}
	switch {
	case err == nil:
		in.opts.Log.Info("resuming an unfinished run", "run", r.ID, "cluster", r.Cluster)
	case l.ctx.Err() == nil && !errors.Is(err, api.ErrBusy):
		in.opts.Log.Error("an unfinished run could not be resumed; retrying", "run", r.ID, "cluster", r.Cluster, "error", err)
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
