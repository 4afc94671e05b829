package daemon

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
)

// endDeparted returns the unfinished runs of this site that are left, and that nothing works on.
func (in *installer) endDeparted(l *leading) []store.Run {
	idle, err := l.controller.EndDeparted()
	if err != nil {
		in.opts.Log.Warn("unfinished runs could not be read or compared with the inventory", "error", err)
	}
	return idle
}

// Nodes leaves out what the next controller of the site will take out of a stopped run or keeps of a removed node,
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
	gone := left.Records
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
