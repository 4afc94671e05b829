package daemon

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
)

// Hardware asks the BMC of a node for the parts of its machine.
func (d *Daemon) Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error) {
	l, err := d.leadership.leader()
	if err != nil {
		return bmc.Parts{}, err
	}
	n, err := d.inventory.findNode(cluster, node)
	if err != nil {
		return bmc.Parts{}, err
	}
	parts, err := l.controller.Hardware(ctx, n)
	if err != nil {
		return parts, api.Unavailable(err, "hardware details require a reachable BMC")
	}
	return parts, nil
}
