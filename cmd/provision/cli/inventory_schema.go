package cli

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/inventory"
)

func inventorySchemaCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of inventory files, for editors",
		Long: `schema prints the JSON Schema (draft 2020-12) of node files and _defaults.yaml files.
Editors with the YAML language server complete and validate a file that starts with this
line:

    # yaml-language-server: $schema=PATH-OR-URL-OF-THE-SCHEMA` + exitOfReading,
		Example: `  provision inventory schema > inventory.schema.json`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			schema, err := inventory.Schema()
			if err != nil {
				return err
			}
			if a.flags.output == "yaml" {
				return a.printJSON(json.RawMessage(schema))
			}
			_, err = a.out.Write(schema)
			return err
		},
	}
}
