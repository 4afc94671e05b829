package daemon

import (
	"fmt"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/upgrade"
)

// changesOf returns a digest of the target of each node that a plan changes. That includes those that only wait for a pod.
func changesOf(plan upgrade.Plan) map[string]string {
	changes := map[string]string{}
	for _, n := range plan.Nodes {
		waits := slices.ContainsFunc(n.Findings, func(f upgrade.Finding) bool { return f.Code == upgrade.CodeBudget })
		if n.Action == upgrade.ActionUpgrade || n.Action == upgrade.ActionResume || waits {
			changes[n.Node] = digestOf(fmt.Sprint(plan.Software, " ", plan.Target, " ", n.TargetSchematic, " ", n.Config))
		}
	}
	return changes
}

// unconfirmed names a node that a plan changes otherwise than the confirmed one did, or returns "" (I18).
func (r *requestedUpgrade) unconfirmed(plan upgrade.Plan) string {
	changes := changesOf(plan)
	for _, node := range slices.Sorted(maps.Keys(changes)) {
		if r.Confirmed != nil && r.Confirmed[node] != changes[node] {
			return node
		}
	}
	return ""
}
