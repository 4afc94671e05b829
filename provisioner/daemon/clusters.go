package daemon

import "github.com/talos-provision/provision/provisioner/state/record"

// syncClusters follows the renames of a new generation, before any work looks for its cluster by name (I22).
func (d *Daemon) syncClusters(l *leading) {
	g := d.inventory.newestGeneration()
	if l.synced == g.ID {
		return
	}
	defer g.Pin()()
	done, err := d.registry(g).Sync(d.ownClusters(g.Tree)...)
	if err == nil {
		err = d.queue.renameRequested(g)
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
