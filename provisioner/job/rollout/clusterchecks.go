package rollout

import (
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// clusterFindings returns the reasons that concern the whole cluster, and not a single node.
func (p planner) clusterFindings(plan Plan) []finding.Finding {
	found := append(p.addressFindings(), p.healthFindings()...)
	controlPlanes := p.controlPlanes()
	if len(controlPlanes) == 1 && !p.SingleNode && !slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Last.Node != "" }) {
		if n, planned := plan.node(controlPlanes[0]); planned && n.Action == ActionUpgrade && len(n.Stops) > 0 && !n.machine.recovers {
			found = append(found, finding.Find(finding.CodeSingleNode, n.Node,
				"it is the only control plane: etcd and the Kubernetes API are unavailable while it reboots"))
		}
	}
	if !p.NoDrain && p.KubernetesErr != nil {
		found = append(found, finding.Find(finding.CodeKubernetesAPI, "", "the Kubernetes API does not respond: %v", p.KubernetesErr))
	}
	found = append(found, leftCordonedFindings(plan)...)
	found = append(found, p.untestedFindings(plan)...)
	found = append(append(found, p.releaseFindings(plan)...), p.accessFindings(plan)...)
	return append(append(found, p.canaryFindings(plan)...), p.strangerFindings()...)
}

// leftCordonedFindings reports a control plane that stays cordoned by us while another one is to be drained.
func leftCordonedFindings(plan Plan) []finding.Finding {
	drained := slices.DeleteFunc(plan.with(ActionUpgrade), func(n PlanNode) bool { return n.Role != ControlPlane || len(n.Stops) == 0 })
	var found []finding.Finding
	for _, n := range plan.Nodes {
		overtakes := func(other PlanNode) bool {
			switch n.Action {
			case ActionExclude, ActionHold:
				return true
			case ActionUpgrade: // leadingNodes puts it first, but only among those on the way to the same stop
				return plan.Software.kind().Versioned() && other.next().Compare(n.next()) < 0
			default:
				return n.Action == ActionDone && n.machine.Last.Node == ""
			}
		}
		if k := n.machine.Kubernetes; n.Role == ControlPlane && n.isLeftCordoned() && slices.ContainsFunc(drained, overtakes) {
			f := finding.Find(finding.CodeControlPlaneLeftOut, n.Node, "it is a control plane that is still cordoned, and a second one would be drained before it is back in service")
			f.Hint = "check the node, and then run " + wording.InlineCommand("kubectl", "uncordon", k.Name)
			found = append(found, f)
		}
	}
	return found
}

// addressFindings reports nodes with the same address. One of them would be upgraded twice, and the other never.
func (p planner) addressFindings() []finding.Finding {
	var found []finding.Finding
	first := map[string]string{}
	for _, m := range p.Machines {
		if other, taken := first[m.Host]; taken {
			found = append(found, finding.Find(finding.CodeAddressShared, m.Name, "it has the same address as %s: %s", other, m.Host))
			continue
		}
		first[m.Host] = m.Name
	}
	return found
}

// canaryFindings reports canaries that cannot be upgraded. The run must not begin with another node instead.
func (p planner) canaryFindings(plan Plan) []finding.Finding {
	var found []finding.Finding
	for _, name := range p.Canary {
		switch n, planned := plan.node(name); {
		case !planned:
			found = append(found, finding.Find(finding.CodeCanaryUnknown, name, "the canary is not a node of the cluster"))
		case heldByPods(n):
			found = append(found, finding.Find(finding.CodeCanaryHeld, name, "the canary has pods that cannot be evicted"))
		case n.Action == ActionHold:
			found = append(found, finding.Find(finding.CodeCanaryUnknown, name, "the canary would be skipped: %s", textOf(blocking(n.Findings, finding.ScopeNode))))
		case n.Action == ActionExclude:
			found = append(found, finding.Find(finding.CodeCanaryUnknown, name, "the canary would be skipped"))
		}
	}
	return found
}

// heldByPods says whether pods that cannot be evicted are the only reason not to upgrade a node.
func heldByPods(n PlanNode) bool {
	return n.Action == ActionHold && !slices.ContainsFunc(blocking(n.Findings, finding.ScopeNode), func(f finding.Finding) bool { return f.Code != finding.CodeBudget })
}

// strangerFindings reports Node objects that belong to none of the machines.
func (p planner) strangerFindings() []finding.Finding {
	var found []finding.Finding
	for _, s := range p.Strangers {
		owner := slices.IndexFunc(p.Machines, func(m Machine) bool { return slices.Contains(s.Addresses, m.Host) })
		if owner >= 0 {
			found = append(found, finding.Find(finding.CodeNodeDoubled, p.Machines[owner].Name, "the Node object %s has the same address", s.Name))
			continue
		}
		found = append(found, finding.Find(finding.CodeNodeForeign, "", "Kubernetes has the node %s, which is not in the inventory", s.Name))
	}
	return found
}
