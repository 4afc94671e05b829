package fileset

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// File is a change of one file.
type File struct {
	Path string `json:"path"`
	// Before and After are the contents as they are stored. Nil means that there is no file.
	Before []byte `json:"before"`
	After  []byte `json:"after"`
	// Secret means that git must not commit After in plain text. If the file is new, only its owner can read it.
	Secret bool `json:"secret"`
}

var errModified = errors.New("it was modified concurrently: run the command again")

// Read returns the content of a file for File.Before.
func Read(path string) ([]byte, error) {
	content, err := os.ReadFile(path) //nolint:gosec // the operator has named the file
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

func hasContent(path string, want []byte) bool {
	content, err := Read(path)
	return err == nil && (content == nil) == (want == nil) && bytes.Equal(content, want)
}

// WriteSecret writes a single file with secrets. It makes git ignore one that nothing protects yet.
func WriteSecret(ctx context.Context, path string, before, after []byte) error {
	if target := checkout.Resolved(path); protection.Of(ctx, target, after) == protection.Untracked {
		if err := gitignore.Add(filepath.Dir(target), filepath.Base(target)); err != nil {
			return err
		}
	}
	return File{Path: path, Before: before, After: after, Secret: true}.apply(ctx)
}

// Check refuses a secret that no line in .gitignore would keep out of git. It is for plans, and writes nothing.
func (f File) Check(ctx context.Context) error {
	if f.Secret && f.After != nil && protection.Of(ctx, f.Path, f.After) == protection.Tracked {
		return protection.Tracked.Check(ctx, f.Path)
	}
	return nil
}

func (f File) apply(ctx context.Context) error {
	if f.Secret && f.After != nil {
		level := protection.Of(ctx, f.Path, f.After)
		if err := level.Check(ctx, f.Path); err != nil {
			return err
		}
		if level == protection.Ignored {
			protection.Exclude(ctx, f.Path)
		}
	}
	if err := f.replace(); err != nil {
		return fmt.Errorf("write %s: %w", f.Path, err)
	}
	return nil
}

func (f File) undo() error {
	f.Before, f.After = f.After, f.Before
	return f.replace()
}

// replace returns when the change is on the disk, because nodes may get its keys next. A symbolic link is kept.
func (f File) replace() error {
	target := checkout.Resolved(f.Path)
	scratch, err := lockScratch(scratchOf(target))
	if err != nil {
		return err
	}
	defer scratch.remove()
	switch {
	case !hasContent(target, f.Before):
		err = errModified
	case f.After == nil:
		err = os.Remove(target)
	default:
		err = f.renameFrom(scratch.Name(), target)
	}
	return cmp.Or(err, SyncDir(filepath.Dir(target)))
}

func (f File) renameFrom(scratch, target string) error {
	mode := fs.FileMode(0o644)
	if f.Secret {
		mode = 0o600
	}
	pending, err := renameio.NewPendingFile(target, renameio.WithTempDir(scratch), renameio.WithPermissions(mode), renameio.WithExistingPermissions())
	if err != nil {
		return err
	}
	defer func() { _ = pending.Cleanup() }() // it does nothing after the rename
	var old syscall.Stat_t
	if syscall.Stat(target, &old) == nil {
		_ = pending.Chown(int(old.Uid), int(old.Gid)) // only root may give a file away, and only root needs to
	}
	if _, err := pending.Write(f.After); err != nil {
		return err
	}
	return pending.CloseAtomicallyReplace()
}

// SyncDir returns when the names in a directory are on the disk.
func SyncDir(path string) error {
	dir, err := os.Open(path) //nolint:gosec // the operator has named the directory
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// scratchDir is a private directory that git ignores, so that no commit has what a kill leaves in it. Its name is fixed, so
// the next writer removes that.
type scratchDir struct{ *os.File }

func scratchOf(target string) string {
	return filepath.Join(filepath.Dir(target), ".provision-"+filepath.Base(target)+".tmp")
}

func lockScratch(path string) (scratchDir, error) {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return scratchDir{}, err
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0) //nolint:gosec // it is beside a file of the operator
	if err != nil {
		return scratchDir{}, err
	}
	// Other errors mean that the file system has no such locks, as with NFS.
	if errors.Is(syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		err = errors.New("another command is writing these files: wait for it, and run this one again")
	} else if ignore, all := filepath.Join(path, ".gitignore"), []byte("*\n"); !hasContent(ignore, all) {
		err = renameio.WriteFile(ignore, all, 0o600, renameio.WithTempDir(path))
	}
	if err != nil {
		return scratchDir{}, errors.Join(err, dir.Close())
	}
	return scratchDir{dir}, nil
}

// remove deletes the .gitignore last. What it cannot delete is left to the next writer.
func (d scratchDir) remove() {
	names, _ := d.Readdirnames(0)
	for _, name := range names {
		if name != ".gitignore" {
			_ = os.Remove(filepath.Join(d.Name(), name))
		}
	}
	_ = os.RemoveAll(d.Name())
	_ = d.Close()
}
