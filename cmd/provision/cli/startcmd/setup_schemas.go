package startcmd

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
)

func schemaFiles(dir string) ([]setupFile, error) {
	config, errConfig := settings.Schema()
	nodes, errNodes := inventory.Schema()
	return []setupFile{
		{filepath.Join(dir, session.ConfigSchemaFile), string(config), 0o644},
		{filepath.Join(dir, session.InventorySchemaFile), string(nodes), 0o644},
	}, errors.Join(errConfig, errNodes)
}

// refreshSchemas replaces the schemas, because those of an older version reject the keys of a newer one.
func refreshSchemas(a *session.App, dir string) error {
	files, err := schemaFiles(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := renameio.WriteFile(f.path, []byte(f.text), f.mode, renameio.WithTempDir(dir)); err != nil {
			return fmt.Errorf("write %s: %w", f.path, err)
		}
		session.Say(a.Out, "wrote %s\n", f.path)
	}
	return nil
}
