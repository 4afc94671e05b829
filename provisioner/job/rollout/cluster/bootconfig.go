package cluster

import (
	"context"
	"path/filepath"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// BootConfig returns the config that a node stores for its next boot. Talos only reports one if it was stored since the last boot.
func (t talosNodes) BootConfig(ctx context.Context, host string) (machineconfig.Config, error) {
	reader, err := t.admin(host)
	if err != nil {
		return machineconfig.Config{}, err
	}
	active, stored, err := reader.Configs(ctx, host)
	if err != nil {
		return machineconfig.Config{}, err
	}
	if stored == nil {
		return machineconfig.Parse(active)
	}
	return machineconfig.Parse(stored)
}

// WantedConfig only serves to name a patch, so a config that cannot be made is left out. So is that of an untrusted commit.
func (t talosNodes) WantedConfig(host string) (inventory.Node, machineconfig.Config) {
	n, known := t.findNode(host)
	if !known || t.u.proposal != nil || !t.u.isCompared(n.Name) {
		return n, machineconfig.Config{}
	}
	config, _, _ := t.u.source(t.u.Inventory).Read(n)
	return n, config
}

// InventoryFolder makes a path begin in the folder that contains the inventory, as in a diff.
func (t talosNodes) InventoryFolder() string { return filepath.Base(t.u.Inventory) }
