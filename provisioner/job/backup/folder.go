package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// folder is a root or a storage on this host. Only its owner can read it, because a snapshot has every secret of its cluster.
type folder string

func (f folder) location(name string) string { return filepath.Join(string(f), name) }

func (f folder) storageOf(cluster string) storage { return folder(f.location(cluster)) }

func (f folder) clusters(context.Context) (names []string, err error) {
	entries, err := f.entries()
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (f folder) put(_ context.Context, name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	pending, err := renameio.NewPendingFile(f.location(name), renameio.WithTempDir(string(f)), renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = pending.Cleanup() }()
	if err := write(&reserveKeeper{to: pending, measure: func() int64 { return measureRoom(string(f)) }}); err != nil {
		return err
	}
	if err := pending.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return f.sync()
}

// sync makes a rename durable before older snapshots are removed.
func (f folder) sync() error {
	dir, err := os.Open(string(f))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) { // as on some network file systems
		return err
	}
	return nil
}

func explainAccess(err error) error {
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: the daemon's user must own the directory, and provision.service needs it in ReadWritePaths=", err)
	}
	return err
}

func (f folder) check(_ context.Context, size, freed int64) error {
	dir := string(f)
	err := unix.Access(dir, unix.W_OK|unix.X_OK)
	for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) { // put creates the rest
		dir = filepath.Dir(dir)
		err = unix.Access(dir, unix.W_OK|unix.X_OK)
	}
	if err != nil {
		return err
	}
	return checkRoom(measureRoom(dir), size-freed)
}

func (f folder) entries() ([]os.DirEntry, error) {
	entries, err := os.ReadDir(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}

func (f folder) list(context.Context) (map[string]int64, error) {
	entries, err := f.entries()
	sizes := make(map[string]int64, len(entries))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() { // it may have been pruned since
			sizes[e.Name()] = info.Size()
		}
	}
	return sizes, err
}

func (f folder) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(f.location(name))
}

func (f folder) remove(_ context.Context, name string) error {
	if err := os.Remove(f.location(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (f folder) sweep(ctx context.Context) error {
	entries, err := f.entries()
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") && abandoned(e.Name()) {
			err = errors.Join(err, f.remove(ctx, e.Name()))
		}
	}
	return err
}
