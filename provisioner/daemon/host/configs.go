package host

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// configs is the same for all work on a generation, which then shares what it has rendered.
func (h *Host) configs(g source.Generation) machineconfig.Source {
	return machineconfig.Source{Inventory: g.Folder, Registry: h.opts.Upgrades.Config.Registry}
}

// checkoutConfigs are the machine configs of a commit.
type checkoutConfigs struct {
	machineconfig.Source

	generation source.Generation
}

// useRepositoryPaths keeps remedies from naming a file in the daemon's own checkout, where an edit would be lost.
func useRepositoryPaths(configs machineconfig.Source, g source.Generation) install.Configs {
	if g.Commit == nil {
		return configs
	}

	return checkoutConfigs{Source: configs, generation: g}
}

// DiskOrigin names its files from the root of the repository.
func (c checkoutConfigs) DiskOrigin(n inventory.Node) string {
	return strings.ReplaceAll(c.Source.DiskOrigin(n), findCheckout(c.generation, n), "")
}

// findCheckout returns how the paths in the daemon's checkout begin, or "" for a folder.
func findCheckout(g source.Generation, n inventory.Node) string {
	return strings.TrimSuffix(filepath.Join(g.Folder, n.File), g.Locate(n))
}

// describeFiles names the files that an operator has to edit for a node at another address.
func describeFiles(g source.Generation, n inventory.Node, moved api.MovedNode) api.MovedNode {
	moved.File = g.Locate(n)

	if missing := (machineconfig.Source{Inventory: g.Folder}).FindMissingNICs(n, moved.MACs); len(missing) > 0 {
		moved.MissingMAC = missing[0].MAC
		moved.MACFile = cmp.Or(strings.TrimPrefix(missing[0].File, findCheckout(g, n)), moved.File)
	}

	return moved
}
