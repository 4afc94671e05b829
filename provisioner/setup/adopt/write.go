package adopt

import (
	"context"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// checkUnused refuses a folder with secrets or patches, which would be replaced or mixed with ours.
func checkUnused(o Options) error {
	dir, names := o.Configs, []string{"all", layout.ControlPlane, layout.Worker, "node"}
	if o.Secrets == "" {
		names = append([]string{machineconfig.SecretsFile, "secrets.sops.yaml"}, names...)
	}
	for _, name := range names {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return refuse("%s exists: move it away, keep it with --secrets or --patches, or choose another directory with --out", filepath.Join(dir, name))
		}
	}
	return nil
}

// Write writes all files, or none.
func (p *Plan) Write(ctx context.Context) (err error) {
	set := p.fileSet()
	secrets := bundlefile.New{Cluster: p.Cluster, Inventory: p.options.Inventory, Endpoint: p.Endpoint, Keys: p.keys}

	for _, f := range set.Files() {
		if p.options.Secrets == "" && f.Path == p.Files[0].Path {
			secrets.Bundle = f
		} else {
			secrets.Others = append(secrets.Others, f)
		}
	}

	if p.RecoveryCopy, err = secrets.Keep(); err != nil {
		return err
	}

	return set.Write(ctx, p.options.Inventory)
}

// fileSet has the inventory last, so that it never names a missing file.
func (p *Plan) fileSet() *fileset.Set {
	set := new(fileset.Set)
	for _, f := range p.Files {
		if f.Protection == protection.Ignored {
			name, _ := filepath.Rel(p.options.Configs, f.Path) // the path was joined from both
			set.Ignore(p.options.Configs, filepath.ToSlash(name))
		}
		if f.data != nil {
			set.Add(fileset.File{Path: f.Path, After: f.data, Secret: f.Protection != ""})
		}
	}
	set.AddInventory(p.options.Inventory, p.changes)
	return set
}
