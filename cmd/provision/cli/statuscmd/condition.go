package statuscmd

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// adviseFromToday returns the hint that the last job has left on a node, or "" if the condition has newer advice.
func adviseFromToday(n store.Node, h api.NodeHealth, c api.Condition, history []store.Past) string {
	isRepeated := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool {
		hasHint := b.Cause == causes.InstallFailed && b.Step.Text == n.Hint

		return (b.Code == api.BlockerRolloutFailed || hasHint) && slices.Contains(b.Nodes, n.Name)
	})
	if isRepeated {
		return ""
	}

	return condition.ReviseHint(n, h, c, history)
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
