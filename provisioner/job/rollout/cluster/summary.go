package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Summary returns what a plan changes, and what keeps it from doing so.
func Summary(plan rollout.Plan) api.Rollout {
	r := api.Rollout{
		Kind: kinds.Of(plan.Software).Name, Target: plan.Target.String(), Findings: obstacles(plan),
		Reboots: plan.Reboots, EstimatedMinutes: plan.EstimatedMinutes, Snapshot: plan.Snapshot, Opens: plan.Opens,
	}
	if pass := plan.Rotation; pass != nil && !pass.OtherChanges {
		r.RotationPass = pass.Pass
	}
	for _, o := range r.Findings {
		text := o.Text
		if text != o.Code && text != shorten(o.Nodes)+": "+o.Code { // the plan of an untrusted commit has only the code
			text = fmt.Sprintf("%s (%s)", text, o.Code)
		}
		r.Obstacles = append(r.Obstacles, text+" -> "+o.Hint)
	}
	differs := setOf(plan.Differing())
	for _, n := range plan.Nodes {
		if differs[n.Node] {
			r.Nodes = append(r.Nodes, summarizeNode(plan, n))
		}
	}
	noted := []finding.Code{finding.CodeManifest, finding.CodeManifestsSkipped, finding.CodeInstallUnapplied, finding.CodeUntested, finding.CodeNotChecked}
	for _, f := range plan.Findings {
		if slices.Contains(noted, f.Code) {
			r.Notes = append(r.Notes, f.Text)
		}
		r.Untested = r.Untested || f.Code == finding.CodeUntested
	}
	return r
}

// isAhead reports whether a node runs a newer version than the target, and no downgrade is proposed for it.
func isAhead(plan rollout.Plan, n rollout.PlanNode) bool {
	mustStay := slices.ContainsFunc(n.Findings, func(f finding.Finding) bool {
		return f.Code == finding.CodeTalosTooNew || f.Code == finding.CodeKubernetesDowngrade
	})

	return mustStay && n.Version.Compare(plan.Target) > 0
}

func summarizeNode(plan rollout.Plan, n rollout.PlanNode) api.RolloutNode {
	if kinds.Of(plan.Software).Configures {
		return api.RolloutNode{Node: n.Node, Change: strings.Join(n.Keys, ", "), Reboots: len(n.Stops)}
	}
	node, stops := api.RolloutNode{Node: n.Node, Change: plan.Software.At(n.Version)}, n.Stops
	if kinds.Of(plan.Software).Version == kinds.TalosVersion {
		node.Reboots = len(stops)
	}
	if len(stops) == 0 && isAhead(plan, n) {
		node.Change += ", ahead of " + plan.Target.String()
		return node
	}
	if len(stops) == 0 { // it is held, or ahead of the target
		stops = []release.Version{plan.Target}
	}
	for _, stop := range stops {
		if stop != n.Version {
			node.Change += " -> " + stop.String()
		}
	}
	if node.Schematic = n.SchematicChange; node.Schematic != nil {
		node.Change += ", " + node.Schematic.String()
	}
	return node
}

// Uncompared says which nodes of a plan have not told what they run (I14).
func Uncompared(plan rollout.Plan) []string {
	var silent, others []string
	rejecting := map[string][]string{} // by the remedy
	for _, n := range plan.Nodes {
		if i := slices.IndexFunc(n.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeWrongCluster }); i >= 0 && n.Action != rollout.ActionExclude {
			rejecting[n.Findings[i].Hint] = append(rejecting[n.Findings[i].Hint], n.Node)
			continue
		}
		for _, f := range n.Findings {
			if f.Code == finding.CodeConfigUnknown || f.Code == finding.CodeWrongMachine {
				others = append(others, n.Node+": "+f.Text)
			}
		}
		if n.Action != rollout.ActionExclude && n.SchematicUnknown() {
			others = append(others, n.Node+": it is booting, and has not reported its schematic yet")
		}
		if n.Action != rollout.ActionExclude && n.Version == (release.Version{}) {
			silent = append(silent, n.Node)
		}
	}
	for _, hint := range slices.Sorted(maps.Keys(rejecting)) {
		others = append(others, shorten(rejecting[hint])+" rejected the inventory's credentials: "+hint)
	}
	if len(silent) == 0 {
		return others
	}
	return append(others, shorten(silent)+" did not report a version")
}
