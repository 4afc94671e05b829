package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/provisioner/job/live"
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
	plain root
	// encrypts is false if root is plain.
	encrypts   bool
	recipients []age.Recipient
	publicKeys []string // the text of recipients
	// keyErr says why it can only be read: it encrypts, and has no recipients.
	keyErr error
	keep   int
	// implicit is the opposite of Settings.IsConfigured, for one that encrypts.
	implicit bool
}

// Plain is the unencrypted folder of upgrade.snapshots. It is written only if backups are not configured.
type Plain struct {
	Folder string
	Keep   int
}

// ErrOff means that a cluster has no repository, or none that encrypts.
var ErrOff = errors.New("backups are off")

// ForCluster is New with the derived key in the place of missing recipients. A cluster without that key has no implicit backups.
func ForCluster(c Config, plain Plain, cluster *live.Cluster) (*Repository, error) {
	r, err := New(c, plain, cluster.Name, OwnerOf(cluster))
	if r == nil || r.keyErr == nil {
		return r, err
	}

	keys, err := deriveKeysFor(cluster)
	switch {
	case errors.Is(err, ErrNoKey) && r.implicit:
		return New(Config{}, plain, cluster.Name, OwnerOf(cluster))
	case err != nil:
		r.keyErr = err
		return r, nil //nolint:nilerr // its snapshots can still be listed, and read with an identity
	}

	return r, r.encryptTo([]string{keys[0].PublicKey})
}

// ForRollouts is ForCluster for the snapshots before rollouts, which upgrade.snapshots gets unless backups are configured.
func ForRollouts(c Config, plain Plain, cluster *live.Cluster) (*Repository, error) {
	if !c.IsConfigured() && (plain.Folder != "" || !c.Enabled()) {
		c = Config{}
	}

	return ForCluster(c, plain, cluster)
}

// New returns the repository of a cluster, or nil if neither c nor plain has a storage. It contacts nothing, and calls
// identify only when snapshots are listed or stored.
func New(c Config, plain Plain, cluster string, identify func() (Owner, error)) (*Repository, error) {
	r := &Repository{name: cluster, identify: identify}
	switch {
	case c.IsConfigured() || c.DefaultFolder != "":
		r.encrypts, r.keyErr, r.implicit = true, ErrNoKey, !c.IsConfigured()
		r.root, r.keep = folder(cmp.Or(c.Folder, c.DefaultFolder)), max(c.Keep, 1)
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
	if len(c.Recipients) > 0 {
		if err := r.encryptTo(c.Recipients); err != nil {
			return nil, err
		}
	}
	r.storage = r.root.storageOf(cluster)
	return r, nil
}

func (r *Repository) encryptTo(publicKeys []string) error {
	recipients, err := parseRecipients(publicKeys)
	if err != nil {
		return err
	}

	r.encrypts, r.keyErr = true, nil
	r.publicKeys, r.recipients = publicKeys, recipients

	return nil
}

// Location returns the folder or the s3:// URL that gets new snapshots.
func (r *Repository) Location() string { return r.storage.location("") }

// Encrypts is false for the folder of upgrade.snapshots.
func (r *Repository) Encrypts() bool { return r.encrypts }

// IsImplicit means that nobody has configured it, so that its failure must block nothing.
func (r *Repository) IsImplicit() bool { return r.implicit }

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
