package host

import (
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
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
	onHost := filepath.Join(c.generation.Folder, n.File)
	checkout := strings.TrimSuffix(onHost, c.generation.Locate(n))

	return strings.ReplaceAll(c.Source.DiskOrigin(n), checkout, "")
}
