package rollout

import (
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// transient are the codes of conditions that may pass by themselves. A run waits for that, for a limited time.
var transient = map[finding.Code]bool{
	finding.CodeUnreachable: true, finding.CodeRoleUnknown: true, finding.CodeNotRunning: true, finding.CodeKubernetesAPI: true,
	finding.CodeEtcdUnreachable: true, finding.CodeEtcdMembers: true, finding.CodeEtcdLearner: true, finding.CodeEtcdErrors: true,
	finding.CodeEtcdNoLeader: true, finding.CodeEtcdLeaders: true, finding.CodeEtcdLag: true, finding.CodeQuorum: true,
	finding.CodeConfigUnknown: true, finding.CodeComponentsUnknown: true, finding.CodeNotRegistered: true,
	finding.CodeNotReady: true, finding.CodeBudget: true, finding.CodeCanaryHeld: true, finding.CodeHealth: true,
	finding.CodeFailing: true, finding.CodeRetrying: true, finding.CodeDiagnostic: true,
}

// nameHints calls About for all findings of the plan.
func (p *Plan) nameHints(cluster string) {
	fill := func(findings []finding.Finding) {
		for i, f := range findings {
			if p.Rotation != nil {
				f.Hint = kinds.OmitExclude(string(f.Code), f.Hint)
			}
			findings[i] = f.About(cluster, "")
		}
	}
	fill(p.Findings)
	for _, n := range p.Nodes {
		fill(n.Findings)
	}
}

// blocking returns the findings of a scope.
func blocking(findings []finding.Finding, scope finding.Scope) []finding.Finding {
	var found []finding.Finding
	for _, f := range findings {
		if f.Blocks == scope {
			found = append(found, f)
		}
	}
	return found
}
