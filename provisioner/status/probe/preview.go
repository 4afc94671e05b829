package probe

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

// preview tells what is known of a node while the sweep still waits for others. A silent node has none, because only the
// whole sweep can call it Down (I14).
func (p *Prober) preview(ctx context.Context, n *node, seen verdict.Node) {
	if p.Preview == nil || n.IsStale || !n.Known.Removed.IsZero() { // an answer does not make those members
		return
	}

	h := judgeAlone(seen.Ailments(n.cluster.Name))
	if n.InJob {
		h = healthFor(reasonJob, "")
	}

	h.Member, h.Checked, h.Address = true, n.Asked.UTC(), n.Running.Host
	h.Role, h.TalosVersion = n.Running.Role, n.Running.Version

	if p.from.Kubelet != nil {
		h.KubernetesVersion = p.from.Kubelet(ctx, n.Node, n.Host)
	}

	p.Preview(n.ID(), h)
}

// judgeAlone leaves open what the Kubernetes API may still answer.
func judgeAlone(ailments []verdict.Finding) api.NodeHealth {
	certain := slices.DeleteFunc(slices.Clone(ailments), func(f verdict.Finding) bool { return f.Status != verdict.Unhealthy })
	if len(certain) == 0 && len(ailments) > 0 {
		return healthFor(reasonIncomplete, "")
	}

	return healthOf(certain)
}
