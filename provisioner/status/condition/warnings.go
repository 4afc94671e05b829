package condition

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file has the blockers of a cluster whose nodes work.

// findDeadEndpoint returns none while a control plane is down or in a job, because the endpoint may lead to that one.
func findDeadEndpoint(f Facts) []api.Blocker {
	issue := first(f.Health.Findings, func(issue api.HealthIssue) bool { return issue.Code == api.IssueEndpointDead })
	isAway := func(n api.NodeStatus) bool { return n.Health.Member && isUnwellControlPlane(n.Health) }

	if issue.Code == "" || slices.ContainsFunc(f.Nodes, isAway) {
		return nil
	}

	move := advice.ByHand("change it in the inventory, as " + wording.ManualURL("reference/machine-configs.md#breaking-changes") + " says")

	return []api.Blocker{{
		Reason: issue.Code, Detail: issue.Text, Seen: f.Health.Checked,
		Summary:  "the Kubernetes endpoint " + issue.Subject + " does not respond",
		Evidence: []string{"The API server of a control plane responds at its own address.", "Jobs will be refused until the endpoint does."},
		Step:     advice.Health.Of(f.Cluster).Run().After(issue.Hint),
		Instead:  []advice.Step{move.If("to use another endpoint")},
	}}
}

func findWarnings(f Facts) []api.Blocker {
	return describeWarnings(diagnosis.DiagnoseWarnings(f.machineFacts, f.Health.Findings))
}

// findMovedNodes leaves a node to the rollout of its changed config, which may bring it back or renumber it. That takes a
// comparison, and a probe that has seen what the last job has done.
func findMovedNodes(f Facts) []api.Blocker {
	if !f.isCompared() || !f.isProbedSinceChange() {
		return nil
	}

	getsConfig := map[string]bool{}

	for _, r := range f.rollouts() {
		for _, n := range r.Nodes {
			getsConfig[n.Node] = getsConfig[n.Node] || kinds.Of(r.Kind).Configures
		}
	}

	moved := slices.DeleteFunc(slices.Clone(f.Health.Moved), func(n api.MovedNode) bool { return getsConfig[n.Node] && n.MissingMAC == "" })

	return describeWarnings(diagnosis.DiagnoseMoves(f.machineFacts, moved))
}

func (f Facts) isProbedSinceChange() bool {
	return !f.Health.Checked.Before(f.lastChange()) && !f.Health.Checked.Before(f.Inventory.LastChange(f.Cluster))
}

func describeWarnings(all []diagnosis.Diagnosis) (found []api.Blocker) {
	for _, d := range all {
		found = append(found, api.Blocker{
			Cause: d.Cause, Reason: string(d.Cause), Nodes: d.Nodes, Summary: d.Summary, Evidence: d.Evidence, Step: d.Next, Instead: d.Instead,
		})
	}

	return found
}
