package cluster

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// claimCalls is for how many calls one reading of the claims may take time.
const claimCalls = 3

// ReadClaims asks Kubernetes what a wipe would destroy on some machines.
func (u *Upgrade) ReadClaims(ctx context.Context, observed ...*observation.Machine) {
	ctx, cancel := context.WithTimeout(ctx, claimCalls*u.Config.CallTimeout)
	defer cancel()

	observation.ReadClaims(ctx, u.connectForClaims, u.State, observed...)

	for _, m := range observed {
		if m.Claims != nil {
			m.Claims.FileFails = m.Claims.APIFails && u.Kubeconfig != ""
		}
	}
}

// connectForClaims does not wait for a dead control plane, because that may be the node in question.
func (u *Upgrade) connectForClaims(ctx context.Context) (workloads.ClaimReader, error) {
	if given := u.Live.Clients.Kubernetes; given != nil {
		return given.Workloads(), nil
	}

	if u.Kubeconfig == "" && !slices.ContainsFunc(u.Live.Members(), u.hasCredentials) {
		return nil, nil //nolint:nilnil // the inventory only boots these machines, and knows no cluster
	}

	api, err := u.Live.KubernetesWithin(ctx, u.Config.CallTimeout)
	if err != nil && slices.ContainsFunc(u.Live.Members(), func(n inventory.Node) bool { return n.IP == "" }) {
		api, err = u.FindKubernetes(ctx)
	} else if err != nil && u.Kubeconfig == "" && u.Live.LocateControlPlanes(ctx) {
		api, err = u.Live.KubernetesWithin(ctx, u.Config.CallTimeout)
	}
	if err != nil {
		return nil, err
	}

	return kubernetes.Upgrader{Cluster: api}.Workloads(), nil
}

// hasCredentials is also true if they cannot be read.
func (u *Upgrade) hasCredentials(n inventory.Node) bool {
	access, err := u.Live.Access(n)

	return access != nil || err != nil
}
