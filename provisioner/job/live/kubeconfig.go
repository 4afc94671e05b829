package live

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// checkKubeconfigFile keeps a job from taking the claims and Nodes of another cluster for its own (I14). The certificates cannot
// tell, because a proxy has its own.
func (c *Cluster) checkKubeconfigFile(ctx context.Context, api *kubernetes.Cluster) error {
	objects, err := api.Nodes(ctx)
	if err != nil || len(objects) == 0 {
		return nil //nolint:nilerr // the job's own calls report an API that fails
	}

	known := machines.New(nil, nil)
	if c.State != nil {
		if known, err = machines.Load(c.State); err != nil {
			return err
		}
	}

	for _, member := range c.Members() {
		machine := known.Find(member, identity.Facts{})
		if slices.ContainsFunc(objects, func(o workloads.KubernetesNode) bool { return mayBeNodeOf(o, member, machine) }) {
			return nil
		}
	}

	return fmt.Errorf("%w: none of the Nodes at %s is a machine of %s; omit the flag, or change the current context of %s",
		observation.ErrForeignKubeconfig, api.Endpoint(), c.Name, c.KubeconfigFile)
}

// mayBeNodeOf only goes by the name if nothing else can be compared, because two clusters often have the same names.
func mayBeNodeOf(object workloads.KubernetesNode, member inventory.Node, machine machines.Found) bool {
	if slices.Contains(object.Addresses, member.IP) || slices.Contains(object.Addresses, machine.Address) {
		return true
	}

	key, agrees, _ := identity.Compare([]identity.Facts{member.Facts(), machine.Facts}, identity.Facts{UUID: object.SystemUUID})
	if key != "" {
		return agrees
	}

	return object.Name == member.Name
}
