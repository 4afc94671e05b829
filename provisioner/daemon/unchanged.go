package daemon

import "github.com/talos-provision/provision/inventory/source"

// skipUnchanged lets the clusters whose inputs a commit leaves alone keep their comparison. One that has something to do is
// compared anyway, because its obstacles and suspensions also depend on hooks, unread patches, other clusters and the commit itself.
func (d *Daemon) skipUnchanged(g source.Generation) source.Generation {
	previous := d.inventory.newestGeneration()

	return g.After(previous, func(cluster string) bool {
		return d.suspender.refuseSuspended(cluster) == nil && d.comparisons.carryOver(cluster, previous.ID, g.ID)
	})
}

// carryOver reports whether the newest comparison of a cluster has found nothing to do. If the cluster was in sync with one
// commit, it then is with the next.
func (cc *comparisonCache) carryOver(cluster, commit, next string) bool {
	cc.mu.Lock()
	defer cc.mu.Unlock()

	c, found := cc.newest[cluster]
	if !found || len(c.Rollouts) > 0 || len(c.Unmanaged) > 0 {
		return false
	}

	if cc.syncedCommits[cluster] == commit {
		cc.syncedCommits[cluster] = next
	}

	return true
}
