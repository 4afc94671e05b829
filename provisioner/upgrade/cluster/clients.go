package cluster

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/internal/clients"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/internal/power"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// realClients reach the machines over the network.
func (u *Upgrade) realClients() clients.Set {
	return clients.Set{
		Dial: func(ctx context.Context, n inventory.Node) (power.Client, error) { return u.Dial(ctx, n) },
		Talos: func(n inventory.Node, confirm func(identity.Facts) error) clients.Talos {
			access, _ := u.Access(n) // without a talosconfig, each call fails
			return talos.Admin{Access: access, Timeout: u.Config.CallTimeout, Confirm: confirm}
		},
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe: talos.Prober{Timeout: min(u.Config.CallTimeout, probeTimeout)}.Probe,
				Admin: observation.Admins(u.Access, u.Config.CallTimeout), Config: observation.Configs(machineconfig.Source{Inventory: u.Inventory}),
			}
		},
	}
}
