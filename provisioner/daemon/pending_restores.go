package daemon

import (
	"context"
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// PendingRestores returns what restores have left to do, under the names of the current inventory.
func (d *Daemon) PendingRestores(context.Context) (pending api.PendingRestores, err error) {
	g := d.inventory.newestGeneration()
	records, err := d.registry(g).All()
	if err != nil {
		return pending, err
	}
	pending.Unfinished = d.listUnfinished(records)
	pending.Stale, err = d.listStale(g)
	return pending, err
}

func (d *Daemon) listUnfinished(records map[string]record.Cluster) []api.UnfinishedRestore {
	all := []api.UnfinishedRestore{}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		if unfinished := records[name].Restore; unfinished != nil {
			_, active := activeJobOf[*restoreOp](d.jobs, name)
			all = append(all, api.UnfinishedRestore{ID: unfinished.Run, Cluster: name, Active: active})
		}
	}
	return all
}

// listStale has an entry for each node that may have stale data, and one without a name for each other such machine.
func (d *Daemon) listStale(g source.Generation) ([]api.StaleMachine, error) {
	all := []api.StaleMachine{}
	records, err := d.opts.Store.Clusters()
	stale := record.AllStale(records)
	if err != nil || len(stale) == 0 {
		return all, err
	}
	known, err := machines.Load(d.opts.Store)
	if err != nil {
		return nil, err
	}
	if g.Tree != nil {
		for i, f := range known.FindAll(g.Tree.Nodes) {
			if n := g.Tree.Nodes[i]; f.Stale != nil {
				all = append(all, api.StaleMachine{Cluster: n.Cluster, Node: n.Name, Machine: f.Stale.Machine, BMC: n.BMC.Key(), Restore: f.Stale.Restore, Since: f.Stale.Since})
			}
		}
	}
	for _, m := range stale {
		if !slices.ContainsFunc(all, func(s api.StaleMachine) bool { return s.Machine == m.Machine }) {
			all = append(all, api.StaleMachine{Machine: m.Machine, BMC: m.BMC, Restore: m.Restore, Since: m.Since})
		}
	}
	return all, nil
}
