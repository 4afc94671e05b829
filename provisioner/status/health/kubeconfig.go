package health

import (
	"cmp"
	"context"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/sweep"
)

// SeekKubeconfig is Kubeconfig that searches for the control planes if none answers at its ip. Only then does it call recall,
// which may tell the cluster what the state knows.
func (r *Cluster) SeekKubeconfig(ctx context.Context, recall func()) ([]byte, error) {
	config, errAtIPs := r.Kubeconfig(ctx)
	if errAtIPs == nil || ctx.Err() != nil {
		return config, errAtIPs
	}

	recall()

	config, _, err := sweep.FetchKubeconfig(ctx, r.listIssuers(r.findControlPlanes(ctx)))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), errAtIPs)
	}

	return config, nil
}

// findControlPlanes returns where a control plane accepts the cluster's credentials. It does not matter which machine that is.
func (r *Cluster) findControlPlanes(ctx context.Context) (hosts []string) {
	if r.peers != nil { // a worker can tell where they are
		r.observer.Fleet.Replace(r.peers)
	}

	var targets []observation.Target

	for _, n := range r.nodes {
		if n.runsAs() != roleWorker {
			targets = append(targets, observation.Target{Node: n.Node})
		}
	}

	observed, _ := r.observer.Observe(ctx, targets...) // the caller looks at ctx

	for _, m := range observed {
		if m.Running.Reached && m.Running.IsControlPlane() {
			hosts = append(hosts, m.Host)
		}
	}

	return hosts
}
