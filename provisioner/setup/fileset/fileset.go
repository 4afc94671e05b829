// Package fileset writes the files of an operator's repository that may hold secrets. It never writes a secret that git would
// commit in plain text (I25), and it writes a set of files whole or not at all.
package fileset

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
)

// Set has changes that belong together. They are written in the order in which they were added.
type Set struct {
	// Verify may be nil. It is called when all files are written, and its error takes them back.
	Verify func() error
	// PrivateDir is created for its owner alone, if it is missing. It may be empty.
	PrivateDir string

	files []File
	err   error // of reading a file
}

// Add adds a change.
func (s *Set) Add(f File) { s.files = append(s.files, f) }

// Files returns the changes.
func (s *Set) Files() []File { return slices.Clone(s.files) }

// Put adds a change of a file that was not read before.
func (s *Set) Put(f File) {
	var err error
	f.Before, err = Read(f.Path)
	s.err = errors.Join(s.err, err)
	s.Add(f)
}

// AddInventory adds changes of the inventory in dir.
func (s *Set) AddInventory(dir string, changes []discovery.Change) {
	for _, c := range changes {
		s.Add(File{Path: filepath.Join(dir, c.File), Before: c.Before, After: c.After})
	}
}

// Ignore makes git ignore files below a directory. It must be called before they are added.
func (s *Set) Ignore(dir string, names ...string) {
	path := filepath.Join(dir, ".gitignore")
	i := slices.IndexFunc(s.files, func(f File) bool { return f.Path == path })
	if i < 0 {
		i = len(s.files)
		s.Put(File{Path: path})
		s.files[i].After = slices.Clone(s.files[i].Before)
	}
	f := &s.files[i]
	f.After = append(f.After, gitignore.MissingLines(f.After, names...)...)
	if bytes.Equal(f.Before, f.After) {
		s.files = slices.Delete(s.files, i, i+1)
	}
}

// Check returns why Write would refuse the set, as far as that is known without writing.
func (s *Set) Check(ctx context.Context) error {
	err := s.err
	for _, f := range s.files {
		err = errors.Join(err, f.Check(ctx))
	}
	return err
}

// Write writes all files or none. It keeps a journal in dir meanwhile, from which Finish completes the set after a kill.
func (s *Set) Write(ctx context.Context, dir string) error {
	if err := s.Check(ctx); err != nil || len(s.files) == 0 {
		return err
	}
	hangups := make(chan os.Signal, 1) // a closed terminal must not end the process between two files
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	var made newDirs
	defer made.removeEmpty()
	if err := made.create(cmp.Or(s.PrivateDir, "."), 0o700); err != nil {
		return err
	}
	if err := made.create(dir, dirMode); err != nil {
		return err
	}
	journal, err := beginJournal(dir, s.files)
	if err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	defer journal.remove()
	for i, f := range s.files {
		if err = made.create(filepath.Dir(f.Path), dirMode); err == nil {
			err = f.apply(ctx)
		}
		if err != nil {
			return rollBack(s.files[:i], err)
		}
	}
	if s.Verify == nil {
		return nil
	}
	if err := s.Verify(); err != nil {
		return rollBack(s.files, err)
	}
	return nil
}

func rollBack(written []File, cause error) error {
	for _, f := range slices.Backward(written) {
		if err := f.undo(); err != nil { // going on could take a secret's line out of .gitignore
			return fmt.Errorf("%w; %s and the files before it stay written: %w", cause, f.Path, err)
		}
	}
	return fmt.Errorf("%w; no file was changed", cause)
}

// dirMode is the one that git gives a directory.
const dirMode = 0o755

// newDirs are the directories that a write has created, parents first.
type newDirs []string

func (d *newDirs) create(dir string, mode fs.FileMode) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := d.create(filepath.Dir(filepath.Clean(dir)), dirMode); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil {
		return err
	}
	*d = append(*d, dir)
	return nil
}

func (d *newDirs) removeEmpty() {
	for _, dir := range slices.Backward(*d) {
		_ = os.Remove(dir) // it fails for one with files
	}
}
