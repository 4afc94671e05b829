package inventorycmd

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
)

func inventorySchemaCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of inventory files, for editors",
		Long: `schema prints the JSON Schema (draft 2020-12) of node files and _defaults.yaml files.
Editors with the YAML language server complete and validate a file that starts with this
line:

    # yaml-language-server: $schema=PATH-OR-URL-OF-THE-SCHEMA` + session.ExitOfReading,
		Example: `  provision inventory schema > inventory.schema.json`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			schema, err := inventory.Schema()
			if err != nil {
				return err
			}
			if a.Flags.Output == "yaml" {
				return a.PrintJSON(json.RawMessage(schema))
			}
			_, err = a.Out.Write(schema)
			return err
		},
	}
}
