package install

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	kube "github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/talos"
)

// nodesTimeout limits the request for a cluster's Nodes, which gets no answer without a quorum.
const nodesTimeout = 5 * time.Second

// listNodes implements observation.Observer.Nodes. The kubeconfig is never stored (I9).
func (env *environment) listNodes(ctx context.Context, n inventory.Node, controlPlane string) ([]observation.Registration, error) {
	kubeconfig, err := env.adminOf(n).Kubeconfig(ctx, controlPlane)
	if err != nil {
		return nil, err
	}
	if err := kube.SelfContained(kubeconfig); err != nil {
		return nil, err
	}
	api, err := kube.Connect(kubeconfig, nodesTimeout)
	if err != nil {
		return nil, err
	}

	objects, err := api.Nodes(ctx)
	all := make([]observation.Registration, 0, len(objects))
	for _, o := range objects {
		listed := talos.ClusterMember{Hostname: o.Name, Addresses: o.Addresses}
		all = append(all, observation.Registration{ClusterMember: listed, UUID: o.SystemUUID, Ready: o.Ready})
	}
	return all, err
}
