package adopt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/cmd/provision/internal/gitignore"
	"github.com/talos-provision/provision/cmd/provision/internal/layout"
	"github.com/talos-provision/provision/provisioner/discovery"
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

// journal has the steps that take back what was written.
type journal []func() error

// Write writes all files, or none. The inventory comes last, so that it never names a missing file.
func (p *Plan) Write() error {
	var j journal
	err := p.write(&j)
	if err == nil {
		return nil
	}
	var left error
	for _, undo := range slices.Backward(j) {
		if left = undo(); left != nil { // the remaining steps would take a secret's line out of .gitignore
			return fmt.Errorf("%w; the files already written cannot be removed: %w", err, left)
		}
	}
	return fmt.Errorf("%w; the files already written were removed", err)
}

func (p *Plan) write(j *journal) error {
	if err := p.ignoreSecrets(j); err != nil {
		return err
	}
	for _, f := range p.Files {
		if f.data == nil {
			continue
		}
		if err := j.create(f); err != nil {
			return err
		}
	}
	for _, c := range p.changes {
		file := filepath.Join(p.options.Inventory, c.File)
		if err := j.makeFolder(filepath.Dir(file)); err != nil {
			return err
		}
		if _, err := discovery.Write(p.options.Inventory, []discovery.Change{c}); err != nil {
			return err
		}
		*j = append(*j, func() error {
			if c.IsNew() {
				return os.Remove(file)
			}
			_, err := discovery.Write(p.options.Inventory, []discovery.Change{{File: c.File, Before: c.After, After: c.Before}})
			return err
		})
	}
	return nil
}

func (p *Plan) ignoreSecrets(j *journal) error {
	dir := p.options.Configs
	var names []string
	for _, f := range p.Files {
		if name, err := filepath.Rel(dir, f.Path); err != nil {
			return err
		} else if f.Protection == Ignored {
			names = append(names, filepath.ToSlash(name))
		}
	}
	if err := j.makeFolder(dir); err != nil || len(names) == 0 {
		return err
	}
	file := filepath.Join(dir, ".gitignore")
	before, errBefore := os.ReadFile(file)
	if err := gitignore.Add(dir, names...); err != nil {
		return err
	}
	*j = append(*j, func() error {
		if errBefore != nil {
			return os.Remove(file)
		}
		return renameio.WriteFile(file, before, 0o644, renameio.WithTempDir(dir))
	})
	return nil
}

func (j *journal) makeFolder(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := j.makeFolder(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	*j = append(*j, func() error { return os.Remove(dir) })
	return nil
}

// create writes a file under its own name at once, because git would not ignore a temporary one.
func (j *journal) create(f File) error {
	if err := j.makeFolder(filepath.Dir(f.Path)); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if f.Protection != "" {
		mode = 0o600
	}
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	*j = append(*j, func() error { return os.Remove(f.Path) })
	_, err = file.Write(f.data)
	return errors.Join(err, file.Sync(), file.Close())
}
