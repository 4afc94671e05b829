package daemon

import (
	"maps"

	"github.com/talos-provision/provision/internal/cluster/clusters"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/inventory/source"
)

// registry returns the cluster records for a generation. Without an inventory, the stored names count.
func (d *Daemon) registry(g source.Generation) clusters.Registry {
	r := clusters.Registry{State: d.opts.Store, Folder: g.Folder}
	if g.Tree != nil {
		r.Nodes = g.Tree.Nodes
	}
	return r
}

// syncClusters follows the renames of a new generation, before any work looks for its cluster by name (I22).
func (d *Daemon) syncClusters(l *leading) {
	g := d.newestGeneration()
	if l.synced == g.ID {
		return
	}
	defer g.Pin()()
	done, err := d.registry(g).Sync(d.ownClusters(g.Tree)...)
	if err == nil {
		err = d.renameRequested(g)
	}
	if err != nil {
		d.opts.Log.Warn("the cluster records could not be updated for the inventory; retrying", "generation", g.ID, "error", err)
	} else if done {
		l.synced = g.ID
	}
}

// namesByID returns the name of each cluster by the ID of its record.
func namesByID(records map[string]record.Cluster) map[string]string {
	names := make(map[string]string, len(records))
	for name, c := range records {
		names[c.ID] = name
	}
	return names
}

// renameRequested keeps each waiting rollout with its cluster.
func (d *Daemon) renameRequested(g source.Generation) error {
	records, err := d.registry(g).All()
	if err != nil {
		return err
	}
	names := namesByID(records)
	d.mu.Lock()
	defer d.mu.Unlock()
	moved := map[string]*requestedUpgrade{}
	for name, r := range d.requested {
		if names[r.clusterID] == name {
			continue
		}
		delete(d.requested, name)
		if to := names[r.clusterID]; to != "" {
			moved[to] = &requestedUpgrade{Request: r.Request, By: r.By, Automatic: r.Automatic, Run: r.Run, Confirmed: r.Confirmed, clusterID: r.clusterID}
			moved[to].Request.Cluster = to
		}
	}
	maps.Copy(d.requested, moved)
	return nil
}
