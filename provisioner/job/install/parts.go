package install

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// hardwareReader is a BMC that can list the parts of its machine.
type hardwareReader interface {
	Hardware(ctx context.Context) (bmc.Parts, error)
}

var _ hardwareReader = (*bmc.Client)(nil)

// Hardware asks the BMC of a node for the parts of its machine. Nothing of it is stored.
func (c *Controller) Hardware(ctx context.Context, n inventory.Node) (parts bmc.Parts, err error) {
	if n.BMC.Address == "" {
		return parts, observation.ErrNoBMC
	}
	client, err := c.env.bmcs().Connect(ctx, n)
	if err != nil {
		return parts, err
	}
	if reader, can := client.(hardwareReader); can {
		parts, err = reader.Hardware(ctx)
	}
	return parts, errors.Join(err, client.Close(ctx))
}
