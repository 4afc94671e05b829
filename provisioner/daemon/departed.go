package daemon

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// endDeparted returns the unfinished runs of this site that are left, and that nothing works on.
func (in *installer) endDeparted(l *leading) []store.Run {
	idle, err := l.controller.EndDeparted()
	if err != nil {
		in.opts.Log.Warn("unfinished runs could not be read or compared with the inventory", "error", err)
	}
	in.forgetDepartedFailures(l)
	return idle
}

// forgetDepartedFailures looks once for each inventory and once after each job, because it reads every record.
func (in *installer) forgetDepartedFailures(l *leading) {
	g := in.inventory.newestGeneration()
	if g.Tree == nil {
		return
	}

	if previous := in.departuresSeen.Swap(g.Tree); previous == g.Tree {
		return
	}

	if err := l.controller.ForgetDepartedFailures(g.Tree.Nodes); err != nil {
		in.departuresSeen.Store(nil)
		in.opts.Log.Warn("the records of failed nodes could not be compared with the inventory", "error", err)
	}
}

// Nodes leaves out what the next controller of the site will take out of a run or keeps of a removed node,
// because a command that only reads cannot do that.
func (o *Own) Nodes(ctx context.Context, cluster string) ([]store.Node, error) {
	nodes, err := o.Daemon.Nodes(ctx, cluster)
	g := o.inventory.newestGeneration()
	if _, notLeading := o.leadership.leader(); err != nil || g.Tree == nil || notLeading == nil {
		return nodes, err
	}
	runs, err := o.opts.Store.Runs()
	if err != nil {
		return nil, err
	}
	left, err := o.leftovers()
	if err != nil {
		return nil, err
	}
	failures, err := install.DepartedFailures(o.opts.Store, g.Tree.Nodes)
	if err != nil {
		return nil, err
	}
	gone := slices.Concat(left.Records, failures)
	for _, r := range runs {
		if who, _, _ := o.opts.Store.Leader(r.Site); who != "" && !r.Stopped {
			continue // it may be active, with a newer inventory
		}
		departed, _, err := install.Departed(o.opts.Store, r, g.Tree.Nodes)
		if err != nil {
			return nil, err
		}
		gone = append(gone, departed...)
	}
	return slices.DeleteFunc(nodes, func(n store.Node) bool {
		return slices.ContainsFunc(gone, func(d store.Node) bool { return d.Cluster == n.Cluster && d.Name == n.Name })
	}), nil
}
