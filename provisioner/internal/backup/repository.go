// Package backup takes the etcd snapshots of a cluster, and stores them in a folder or in S3. A file is exactly the snapshot,
// encrypted with age, so that age and talosctl can restore it without this program.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"
)

// ErrNotFound means that a repository has no snapshot with a name.
var ErrNotFound = errors.New("no such snapshot")

const (
	uploadTimeout = 20 * time.Minute
	listTimeout   = 30 * time.Second
)

// storage has the files of one cluster.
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
}

// Repository has the snapshots of one cluster.
type Repository struct {
	storage storage
	// plain is the folder of upgrade.snapshots, or nil.
	plain      storage
	recipients []age.Recipient // none if storage is plain
	keep       int
}

// Plain is the unencrypted folder of upgrade.snapshots. It is written only if backups are not configured.
type Plain struct {
	Folder string
	Keep   int
}

// New returns the repository of a cluster, or nil if neither c nor plain is configured. It contacts nothing.
func New(c Config, plain Plain, cluster string) (*Repository, error) {
	r := &Repository{keep: max(plain.Keep, 1)}
	if plain.Folder != "" {
		r.plain = folder(filepath.Join(plain.Folder, cluster))
	}
	switch {
	case c.Enabled():
	case r.plain == nil:
		return nil, nil //nolint:nilnil // not being configured is no error
	default:
		r.storage = r.plain
		return r, nil
	}
	var err error
	if r.recipients, err = parseRecipients(c.Recipients); err != nil {
		return nil, err
	}
	r.storage, r.keep = folder(filepath.Join(c.Folder, cluster)), max(c.Keep, 1)
	if c.S3.configured() {
		r.storage = newBucket(c.S3, cluster)
	}
	return r, nil
}

// Location returns the folder or the s3:// URL that gets new snapshots.
func (r *Repository) Location() string { return r.storage.location("") }

func (r *Repository) encrypts() bool { return len(r.recipients) > 0 }

// List returns the complete snapshots, newest first.
func (r *Repository) List(ctx context.Context) ([]Snapshot, error) {
	all, err := r.managed(ctx)
	if err != nil || r.plain == nil || !r.encrypts() {
		return all, err
	}
	older, err := list(ctx, r.plain, false)
	return newestFirst(append(all, older...)), err
}

// Newest returns the time from which the schedule counts, or the zero time. A snapshot from the future, which a wrong
// clock has named, must not suspend the schedule.
func (r *Repository) Newest(ctx context.Context) (time.Time, error) {
	all, err := r.managed(ctx)
	for _, s := range all {
		if time.Until(s.Taken) < time.Minute {
			return s.Taken, nil
		}
	}
	return time.Time{}, err
}

// managed returns those of List that count for the schedule and for retention.
func (r *Repository) managed(ctx context.Context) ([]Snapshot, error) {
	return list(ctx, r.storage, r.encrypts())
}

func list(ctx context.Context, from storage, encrypted bool) ([]Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	sizes, err := from.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the snapshots in %s: %w", from.location(""), err)
	}
	var all []Snapshot
	for name, size := range sizes {
		if s, ours := parseName(name); ours && s.Encrypted == encrypted {
			s.Location, s.Size = from.location(name), size
			all = append(all, s)
		}
	}
	return newestFirst(all), nil
}

// newestFirst trusts etcd's progress more than the clock. Otherwise the snapshots that a fast clock has named would
// displace all later ones, and a restore would choose one of them.
func newestFirst(all []Snapshot) []Snapshot {
	slices.SortFunc(all, func(a, b Snapshot) int {
		return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(b.raftIndex, a.raftIndex), b.Taken.Compare(a.Taken))
	})
	return all
}

// Find returns a snapshot by its name or location, or the newest one for "".
func (r *Repository) Find(ctx context.Context, name string) (Snapshot, error) {
	all, err := r.List(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	for _, s := range all {
		if name == "" || name == s.Name || name == s.Location {
			return s, nil
		}
	}
	if name == "" {
		return Snapshot{}, fmt.Errorf("%w: %s has none yet", ErrNotFound, r.Location())
	}
	return Snapshot{}, fmt.Errorf("%w: %s has no %s", ErrNotFound, r.Location(), name)
}

// Open returns the decrypted stream of what Find finds. identities is the text of an age key file.
func (r *Repository) Open(ctx context.Context, name, identities string) (io.ReadCloser, error) {
	s, err := r.Find(ctx, name)
	if err != nil {
		return nil, err
	}
	from := r.storage
	if !s.Encrypted {
		from = r.plain
	}
	stored, err := from.open(ctx, s.Name)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.Location, err)
	}
	plain, err := Decrypt(stored, identities)
	if err != nil {
		_ = stored.Close()
		return nil, fmt.Errorf("decrypt %s: %w", s.Location, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{plain, stored}, nil
}
