package rollout

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// A change of configs may restart an API server, or break it. Talos leaves the VIP on a node whose API server is not ready
// (controllers/network/operator/vip.go), so its holder only gets a config that the other control planes have survived.

// findVIP marks the holder of the VIP, if its config differs. A node that does not tell keeps its place in the order.
func (r *Runner) findVIP(ctx context.Context, s Survey) {
	for i := range s.Machines {
		if m := &s.Machines[i]; m.Running.Role == ControlPlane && len(m.Drift.Keys) > 0 {
			holds, err := r.o.Talos.HoldsVIP(ctx, m.Host)
			m.holdsVIP = holds && err == nil
		}
	}
}

// checkEndpoint says when the change of a node takes the Kubernetes API away.
func checkEndpoint(p planner, m Machine, _ *PlanNode) []finding.Finding {
	alone := m.Running.Role == ControlPlane && slices.Equal(p.controlPlanes(), []string{m.Name})
	switch {
	case alone && m.Drift.RestartsAPI:
		return []finding.Finding{finding.Find(finding.CodeAPIRestarts, m.Name, "it is the only control plane: the Kubernetes API is unavailable while its API server restarts, and for some minutes if the new config crashes it")}
	case alone || !m.holdsVIP:
		return nil
	case slices.Contains(p.Canary, m.Name):
		return []finding.Finding{finding.Find(finding.CodeHoldsVIP, m.Name, "it holds the VIP and is a canary: if the new config breaks its API server, the VIP is unreachable until the rollback")}
	}
	return []finding.Finding{finding.Find(finding.CodeHoldsVIP, m.Name, "it holds the VIP, so it goes last: the VIP does not move while its API server restarts")}
}
