package daemon

import (
	"fmt"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/web"
)

// noteSync keeps the last commit with which a cluster was in sync. The caller holds d.mu.
func (d *Daemon) noteSync(c web.Comparison, g source.Generation) {
	if g.Commit != nil && len(c.Rollouts) == 0 && len(c.Unknown) == 0 {
		d.syncedCommits[c.Cluster] = g.Commit.Hash
	}
}

// findCause returns the range of git with the one commit or merge that has put a cluster out of sync. It is "" after several,
// because their revert would also take back the good ones.
func (d *Daemon) findCause(cluster string, g source.Generation) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	synced := d.syncedCommits[cluster]
	if synced == "" || g.Commit == nil || g.Commit.Parent != synced {
		return ""
	}
	return fmt.Sprintf("%.12s..%.12s", synced, g.Commit.Hash)
}
