package condition

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// ReviseHint returns the hint that the last job has left on a node, as far as it still holds. history has the jobs of its cluster.
func ReviseHint(n store.Node, h api.NodeHealth, c api.Condition, history []store.Past) string {
	if _, hasCause := FindCause(c, n.Name); n.Hint == "" || hasCause || IsOvercome(n, h, c) {
		return ""
	}

	isOpen := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool { return b.Run == n.Run })
	hasEnded := slices.ContainsFunc(history, func(past store.Past) bool {
		return past.ID == n.Run && past.Upgrade && past.Outcome != store.PastRunning
	})
	if hasEnded && !isOpen && n.State == string(lifecycle.Failed) {
		return "its rollout has ended: " + advice.Plan.Of(n.Cluster).Inline() + " shows what is left to do"
	}

	return n.Hint
}
