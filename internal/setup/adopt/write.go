package adopt

import (
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/internal/setup/journal"
	"github.com/talos-provision/provision/internal/setup/layout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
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

// Write writes all files, or none. The inventory comes last, so that it never names a missing file.
func (p *Plan) Write() error { return journal.Run(p.write) }

func (p *Plan) write(j *journal.Journal) error {
	if err := p.ignoreSecrets(j); err != nil {
		return err
	}
	for _, f := range p.Files {
		if f.data == nil {
			continue
		}
		if err := j.Create(f.Path, f.data, f.Protection != ""); err != nil {
			return err
		}
	}
	for _, c := range p.changes {
		if err := j.Change(p.options.Inventory, c); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) ignoreSecrets(j *journal.Journal) error {
	dir := p.options.Configs
	var names []string
	for _, f := range p.Files {
		if name, err := filepath.Rel(dir, f.Path); err != nil {
			return err
		} else if f.Protection == Ignored {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return j.Ignore(dir, names...)
}
