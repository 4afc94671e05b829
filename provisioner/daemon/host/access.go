package host

import (
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// adminsOf returns what reaches the configured nodes of a node's cluster, or nil if the inventory names no talosconfig.
func adminsOf(accesses *machineconfig.Accesses) func(inventory.Node, func(identity.Facts) error) (install.Admin, error) {
	return func(n inventory.Node, confirm func(identity.Facts) error) (install.Admin, error) {
		access, err := accesses.Of(n)
		if access == nil {
			return nil, err // not a talos.Admin without access, because in an interface it is not nil
		}

		return talos.Admin{Access: access, Confirm: confirm}, nil
	}
}
