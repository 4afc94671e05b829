package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/job/backup/unpack"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// readTimeout limits one pass over a snapshot.
const readTimeout = 20 * time.Minute

// Reader reads a cluster's backups, and snapshots in files of the controller.
type Reader struct {
	// Backups is nil if the cluster has none.
	Backups *Repository
	Keys    *agekeys.Keyring
	// SkipHashCheck accepts a database without a checksum.
	SkipHashCheck bool
}

// Find is Repository.Find that also takes an absolute path. It prefers the backups, because they say when a snapshot was taken.
func (r Reader) Find(ctx context.Context, name string) (found Snapshot, err error) {
	err = fmt.Errorf("%w: the cluster has no backups, because %v", ErrNotFound, ErrNoKey) //nolint:errorlint // it is only a detail
	if r.Backups != nil {
		found, err = r.Backups.Find(ctx, name)
	}
	if err != nil && filepath.IsAbs(name) {
		return Snapshot{Name: filepath.Base(name), Location: name}, nil
	}
	return found, err
}

// Read passes the unpacked snapshot at a location from Find to use, and then says what it was.
func (r Reader) Read(ctx context.Context, location string, use func(io.Reader) error) (_ etcdsnapshot.Contents, err error) {
	if filepath.IsAbs(location) {
		defer func() { err = unpack.WithPath(err, location) }()
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	stored, err := r.open(ctx, location)
	if err != nil {
		return etcdsnapshot.Contents{}, err
	}
	defer func() { _ = stored.Close() }()
	plain, err := unpack.Open(stored, r.Keys)
	if err != nil {
		return etcdsnapshot.Contents{}, err
	}
	defer func() { _ = plain.Close() }()
	contents, err := etcdsnapshot.Read(cancellable{ctx.Err, plain}, r.SkipHashCheck, use)
	if errors.Is(err, etcdsnapshot.ErrNoChecksum) {
		err = fmt.Errorf("%w: add --skip-hash-check to accept that damage inside it cannot be detected", err)
	}
	return contents, err
}

func (r Reader) open(ctx context.Context, location string) (io.ReadCloser, error) {
	if !filepath.IsAbs(location) {
		return r.Backups.Open(ctx, location) // Find has found it there
	}
	if info, err := os.Stat(location); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("the controller cannot read it: %w", cmp.Or(err, errors.New("it is not a regular file")))
	}
	return os.Open(location) //nolint:gosec // an administrator names it, and only a snapshot of this cluster has an effect
}

// fileSize returns 0 if it is unknown.
func fileSize(name string) int64 {
	if info, err := os.Stat(name); err == nil {
		return info.Size()
	}
	return 0
}

// cancellable ends a stream that no context reaches, such as a file that expands for minutes.
type cancellable struct {
	cancelled func() error
	from      io.Reader
}

func (c cancellable) Read(p []byte) (int, error) {
	if err := c.cancelled(); err != nil {
		return 0, err
	}
	return c.from.Read(p)
}
