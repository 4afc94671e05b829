package install

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// listNodes implements observation.Observer.Nodes.
func (env *environment) listNodes(ctx context.Context, n inventory.Node, controlPlane string) ([]observation.Registration, error) {
	return observation.ListNodes(ctx, env.adminOf(n), controlPlane)
}
