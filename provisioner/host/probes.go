package host

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/cluster/probe"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ProbeSources returns what the daemon's probes reach the machines of a generation with.
func (h *Host) ProbeSources(g source.Generation) probe.Sources {
	accesses := NewAccesses(machineconfig.Source{Inventory: g.Folder})
	return probe.Sources{
		Talos: func(n inventory.Node, timeout time.Duration) (probe.Talos, error) {
			access, err := accesses.Of(n)
			if access == nil {
				return nil, err
			}
			return talos.Admin{Access: access, Timeout: timeout}, nil
		},
		Power: h.readMachine, Leases: h.leases(),
	}
}

// readMachine falls back to the power state, which a BMC may report although it cannot list its serials.
func (h *Host) readMachine(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	client, err := h.Client(ctx, n)
	if err != nil {
		return bmc.Identity{}, err
	}
	defer func() { _ = client.Close(ctx) }() // a failed logout does not change the answer

	machine, err := client.Identify(ctx)
	if err == nil || errors.Is(err, bmc.ErrUnreachable) || errors.Is(err, bmc.ErrUnauthorized) {
		return machine, err
	}

	state, err := client.PowerState(ctx)

	return bmc.Identity{PowerState: state}, err
}
