package machineconfig

// Revisions returns a number for each cluster of the last Check. It stays the same only while the cluster has the same nodes,
// and they read the same files. What a command prints counts as new each time.
func (r *Reviewer) Revisions() map[string]int { return r.revisions }

// countRevisions must be called while known still has the previous check.
func (r *Reviewer) countRevisions(all []reviewed) {
	r.checks++

	missing := map[string]int{} // how many nodes of the previous check are gone or have changed
	for _, before := range r.known {
		missing[before.member.node.Cluster]++
	}

	hasNew := map[string]bool{}

	for _, one := range all {
		if cluster := one.member.node.Cluster; one.isAsBefore {
			missing[cluster]--
		} else {
			hasNew[cluster] = true
		}
	}

	revisions := map[string]int{}

	for _, one := range all {
		cluster := one.member.node.Cluster

		revisions[cluster] = r.revisions[cluster]
		if hasNew[cluster] || missing[cluster] > 0 {
			revisions[cluster] = r.checks
		}
	}

	r.revisions = revisions
}
