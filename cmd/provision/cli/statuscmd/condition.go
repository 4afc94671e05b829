package statuscmd

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// adviseFromToday returns the hint that the last job has left on a node, or "" if the condition has newer advice.
func adviseFromToday(n store.Node, h api.NodeHealth, c api.Condition, history []store.Past) string {
	_, hasCause := condition.FindCause(c, n.Name)
	isRepeated := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool {
		hasHint := b.Cause == causes.InstallFailed && b.Step.Text == n.Hint

		return (b.Code == api.BlockerRolloutFailed || hasHint) && slices.Contains(b.Nodes, n.Name)
	})
	if hasCause || isRepeated || n.Hint == "" || condition.IsOvercome(n, h, c) {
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

// withAdviceOfToday leaves the nodes only those hints that the conditions neither have nor outdate.
func (f fleetStatus) withAdviceOfToday(nodes []heldNode) []heldNode {
	conditions := make(map[string]api.Condition, len(f.conditions))
	for _, c := range f.conditions {
		conditions[c.Cluster] = c
	}

	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		c := conditions[n.Cluster]
		nodes[i].Hint = adviseFromToday(n.Node, n.Health, c, f.history)

		if condition.ExplainsHealth(c) {
			nodes[i].Health.Hint = ""
		}
		if _, hasCause := condition.FindCause(c, n.Name); hasCause {
			nodes[i].StaleEtcd = nil
		}
	}

	return nodes
}
