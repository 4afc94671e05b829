// Package journal writes several files, all or none.
package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/discovery"
)

// Journal has the steps that take back what was written.
type Journal []func() error

// Run calls write, and takes its changes back if it fails.
func Run(write func(*Journal) error) error {
	var j Journal
	err := write(&j)
	if err == nil {
		return nil
	}
	for _, undo := range slices.Backward(j) {
		if left := undo(); left != nil { // the remaining steps would take a secret's line out of .gitignore
			return fmt.Errorf("%w; the files already written cannot be removed: %w", err, left)
		}
	}
	return fmt.Errorf("%w; the files already written were removed", err)
}

// Change writes a file below dir, unless somebody else has changed it.
func (j *Journal) Change(dir string, c discovery.Change) error {
	file := filepath.Join(dir, c.File)
	if err := j.makeFolder(filepath.Dir(file)); err != nil {
		return err
	}
	if _, err := discovery.Write(dir, []discovery.Change{c}); err != nil {
		return err
	}
	*j = append(*j, func() error {
		if c.IsNew() {
			return os.Remove(file)
		}
		_, err := discovery.Write(dir, []discovery.Change{{File: c.File, Before: c.After, After: c.Before}})
		return err
	})
	return nil
}

// Ignore makes a folder, and lets git ignore some files in it.
func (j *Journal) Ignore(dir string, names ...string) error {
	if err := j.makeFolder(dir); err != nil || len(names) == 0 {
		return err
	}
	file := filepath.Join(dir, ".gitignore")
	before, errBefore := os.ReadFile(file) //nolint:gosec // the operator has named the folder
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

func (j *Journal) makeFolder(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := j.makeFolder(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil { //nolint:gosec // a folder of the repository
		return err
	}
	*j = append(*j, func() error { return os.Remove(dir) })
	return nil
}

// Create writes a file under its own name at once, because git would not ignore a temporary one.
func (j *Journal) Create(path string, data []byte, secret bool) error {
	if err := j.makeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if secret {
		mode = 0o600
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode) //nolint:gosec // the operator has named the folder
	if err != nil {
		return err
	}
	*j = append(*j, func() error { return os.Remove(path) })
	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close())
}

// Remove removes a regular file, unless it no longer has the given content.
func (j *Journal) Remove(path string, content []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if now, err := os.ReadFile(path); err != nil || !slices.Equal(now, content) { //nolint:gosec // it was read before
		return fmt.Errorf("remove %s: it was modified concurrently: run the command again", path)
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	*j = append(*j, func() error { return os.WriteFile(path, content, info.Mode().Perm()) })
	return nil
}
