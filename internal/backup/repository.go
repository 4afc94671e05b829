package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"filippo.io/age"
)

// ErrNotFound means that a repository has no snapshot with a name.
var ErrNotFound = errors.New("no such snapshot")

const (
	uploadTimeout = 20 * time.Minute
	listTimeout   = 30 * time.Second
	abortTimeout  = 5 * time.Second
)

// storage has the files under one cluster name.
type storage interface {
	// location returns the path or URL of a file, or of the storage for "".
	location(name string) string
	// put stores what write writes. The file appears whole or not at all.
	put(ctx context.Context, name string, write func(io.Writer) error) error
	// list returns the size of each file by its name.
	list(ctx context.Context) (map[string]int64, error)
	open(ctx context.Context, name string) (io.ReadCloser, error)
	remove(ctx context.Context, name string) error
	// sweep removes the abandoned uploads that a crash or an outage has left.
	sweep(ctx context.Context) error
	// check returns why a file could not be stored after others were removed. Both sizes are in bytes. It stores nothing.
	check(ctx context.Context, size, freed int64) error
}

// root is a folder or a prefix that has a storage for each cluster name.
type root interface {
	storageOf(cluster string) storage
	// clusters returns the names that have a storage.
	clusters(ctx context.Context) ([]string, error)
}

// Repository has the snapshots of one cluster.
type Repository struct {
	name     string
	identify func() (Owner, error)
	// root gets new snapshots, in storage.
	root    root
	storage storage
	// plain is the folder of upgrade.snapshots if root is another, or nil.
	plain      root
	recipients []age.Recipient // none if root is plain
	publicKeys []string        // the text of recipients
	keep       int
}

// Plain is the unencrypted folder of upgrade.snapshots. It is written only if backups are not configured.
type Plain struct {
	Folder string
	Keep   int
}

// New returns the repository of a cluster, or nil if neither c nor plain is configured. It contacts nothing, and calls
// identify only when snapshots are listed or stored.
func New(c Config, plain Plain, cluster string, identify func() (Owner, error)) (*Repository, error) {
	r := &Repository{name: cluster, identify: identify}
	switch {
	case c.Enabled():
		var err error
		r.publicKeys = c.Recipients
		if r.recipients, err = parseRecipients(c.Recipients); err != nil {
			return nil, err
		}
		r.root, r.keep = folder(c.Folder), max(c.Keep, 1)
		if c.S3.configured() {
			r.root = bucket{c.S3, keyPrefix(c.S3.Prefix)}
		}
		if plain.Folder != "" {
			r.plain = folder(plain.Folder)
		}
	case plain.Folder != "":
		r.root, r.keep = folder(plain.Folder), max(plain.Keep, 1)
	default:
		return nil, nil //nolint:nilnil // not being configured is no error
	}
	r.storage = r.root.storageOf(cluster)
	return r, nil
}

// Location returns the folder or the s3:// URL that gets new snapshots.
func (r *Repository) Location() string { return r.storage.location("") }

func (r *Repository) encrypts() bool { return len(r.recipients) > 0 }

// Open returns what Find finds, as it is stored.
func (r *Repository) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	s, err := r.Find(ctx, name)
	if err != nil {
		return nil, err
	}
	stored, err := s.storage.open(ctx, s.Name)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.Location, err)
	}
	return stored, nil
}
