package inventorycmd

import (
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
)

// InventoryCommand returns `provision inventory`, which shows, validates and generates the inventory.
func InventoryCommand(a *session.App) *cobra.Command {
	return session.Group(&cobra.Command{
		Use:   "inventory",
		Short: "Show, validate and generate the inventory",
		Long: `The inventory is a directory of YAML files. Each node has a file, and _defaults.yaml files
hold shared values. These commands do not contact any
machine, except for discover, which queries BMCs.
See ` + wording.ManualURL("inventory.md"),
		Example: `  provision inventory validate
  provision inventory list --cluster k8s-prod`,
	},
		inventoryValidateCommand(a), inventoryShowCommand(a), inventoryListCommand(a), inventorySchemaCommand(a),
		renderCommand(a), discoverCommand(a), importCommand(a),
	)
}
