package cli

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
)

// The editor schemas are next to provision.yaml.
const (
	configSchemaFile    = "provision.schema.json"
	inventorySchemaFile = "inventory.schema.json"
)

// schemaLine returns the comment by which the YAML language server finds a schema, relative to the file.
func schemaLine(schema string) string {
	return "# yaml-language-server: $schema=" + filepath.ToSlash(schema) + "\n"
}

func schemaFiles(dir string) ([]setupFile, error) {
	config, errConfig := settings.Schema()
	nodes, errNodes := inventory.Schema()
	return []setupFile{
		{filepath.Join(dir, configSchemaFile), string(config), 0o644},
		{filepath.Join(dir, inventorySchemaFile), string(nodes), 0o644},
	}, errors.Join(errConfig, errNodes)
}

// refreshSchemas replaces the schemas, because those of an older version reject the keys of a newer one.
func (a *app) refreshSchemas(dir string) error {
	files, err := schemaFiles(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := renameio.WriteFile(f.path, []byte(f.text), f.mode, renameio.WithTempDir(dir)); err != nil {
			return fmt.Errorf("write %s: %w", f.path, err)
		}
		say(a.out, "wrote %s\n", f.path)
	}
	return nil
}
