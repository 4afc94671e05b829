package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// claimCalls is for how many calls one reading of the claims may take time.
const claimCalls = 3

// readClaims asks Kubernetes what a wipe would destroy on some machines.
func (u *Upgrade) readClaims(ctx context.Context, observed ...*observation.Machine) {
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
	if given := u.live.Clients.Kubernetes; given != nil {
		return given.Workloads(), nil
	}

	if u.Kubeconfig == "" && !slices.ContainsFunc(u.live.Members(), u.hasCredentials) {
		return nil, nil //nolint:nilnil // the inventory only boots these machines, and knows no cluster
	}

	api, err := u.live.KubernetesWithin(ctx, u.Config.CallTimeout)
	if err != nil && slices.ContainsFunc(u.live.Members(), func(n inventory.Node) bool { return n.IP == "" }) {
		api, err = u.findKubernetes(ctx)
	}
	if err != nil {
		return nil, err
	}

	return kubernetes.Upgrader{Cluster: api}.Workloads(), nil
}

// hasCredentials is also true if they cannot be read.
func (u *Upgrade) hasCredentials(n inventory.Node) bool {
	access, err := u.live.Access(n)

	return access != nil || err != nil
}

// strandedNotes names the claims that a removal does not destroy, and that no pod can use afterwards.
func (r *Removal) strandedNotes(s situation) []finding.Finding {
	names := preflight.ListStranded(s.Machine, r.action(), r.consent(s, s.disks.all))
	if len(names) == 0 {
		return nil
	}

	return []finding.Finding{{
		Code: finding.CodeDowntime, Blocks: finding.ScopeNote, Node: r.node.Name,
		Text: "the only copy of these claims stays on its disks, so their pods stay Pending: " + strings.Join(names, ", "),
		Hint: "bring the machine back under the same name, or delete the claims and restore their data",
	}}
}
