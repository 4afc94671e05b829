package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/internal/backup"
	"github.com/talos-provision/provision/provisioner/internal/etcdsnapshot"
	"github.com/talos-provision/provision/provisioner/web"
)

// verifyTimeout limits the download of a snapshot.
const verifyTimeout = 15 * time.Minute

// Backups takes, lists and verifies the etcd snapshots of the cluster in Options.Request. It asks no BMC.
type Backups struct {
	u          *Upgrade
	repository *backup.Repository
}

// NewBackups returns a web.ErrInvalid if no storage is configured. It contacts nothing.
func NewBackups(ctx context.Context, o Options) (*Backups, error) {
	u := newUpgrade(ctx, o)
	u.noBMC = true
	repository, err := u.backups(ctx)
	if err != nil {
		return nil, web.Invalid(err, "")
	}
	if repository == nil {
		return nil, web.Invalid(errors.New("backups are not configured"), "set backup.recipients in provision.yaml, and restart the daemon (docs/backups.md)")
	}
	return &Backups{u, repository}, nil
}

func describeSnapshot(s backup.Snapshot) web.Snapshot {
	return web.Snapshot{Name: s.Name, Location: s.Location, Taken: s.Taken, Size: s.Size, Encrypted: s.Encrypted, Generation: s.Generation}
}

// Newest returns the time from which the schedule counts, or the zero time.
func (b *Backups) Newest(ctx context.Context) (time.Time, error) { return b.repository.Newest(ctx) }

// List returns the snapshots, newest first.
func (b *Backups) List(ctx context.Context) ([]web.Snapshot, error) {
	all, err := b.repository.List(ctx)
	described := make([]web.Snapshot, 0, len(all))
	for _, s := range all {
		described = append(described, describeSnapshot(s))
	}
	return described, err
}

// Take stores a snapshot of a member that has a leader. Any other may be stale, and must not displace a good one.
func (b *Backups) Take(ctx context.Context) (web.TakenSnapshot, error) {
	u := b.u
	if !slices.ContainsFunc(u.listed(), func(n inventory.Node) bool { access, err := u.Access(n); return access != nil || err != nil }) {
		return web.TakenSnapshot{}, fmt.Errorf("%w, or the inventory has neither talosconfig nor secretsBundle for it", backup.ErrNoCluster)
	}
	if err := u.identify(ctx); err != nil {
		return web.TakenSnapshot{}, err
	}
	if !u.anyInstalled() {
		return web.TakenSnapshot{}, fmt.Errorf("%w, or none of its nodes responds", backup.ErrNoCluster)
	}
	saved, err := u.saveSnapshot(ctx, b.repository, func(n inventory.Node) (uint64, error) {
		if _, err := u.Access(n); err != nil {
			return 0, err
		}
		status, err := u.adminOf(n).EtcdStatus(ctx, n.IP)
		if err == nil && (status.Leader == 0 || status.Learner) {
			err = errors.New("its etcd member is not part of a quorum")
		}
		return status.RaftIndex, err
	})
	return web.TakenSnapshot{Snapshot: describeSnapshot(saved.Snapshot), Warnings: saved.Warnings}, err
}

// Verify reads a whole snapshot, and checks its encryption, etcd's checksum, and that it is this cluster's.
func (b *Backups) Verify(ctx context.Context, r web.VerifyRequest) (web.VerifiedSnapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	s, err := b.repository.Find(ctx, r.Name)
	if errors.Is(err, backup.ErrNotFound) && r.Name != "" {
		return web.VerifiedSnapshot{}, web.NotFound("%v; `provision cluster backup list %s` shows the names", err, b.u.Request.Cluster)
	}
	if err != nil {
		return web.VerifiedSnapshot{}, err
	}
	stream, err := b.repository.Open(ctx, s.Name, string(r.Identities))
	if err != nil {
		return web.VerifiedSnapshot{}, err
	}
	defer func() { _ = stream.Close() }()
	contents, err := etcdsnapshot.Inspect(stream)
	if err != nil {
		return web.VerifiedSnapshot{}, fmt.Errorf("%s cannot be restored: %w", s.Location, err)
	}
	if err := b.u.identify(ctx); err != nil {
		return web.VerifiedSnapshot{}, err
	}
	verified := web.VerifiedSnapshot{Snapshot: describeSnapshot(s), SHA256: contents.Sum, OwnerChecked: true}
	switch err := b.u.ownsSnapshot(ctx, contents); {
	case errors.Is(err, errOwnerUnchecked):
		verified.OwnerChecked = false
	case err != nil:
		return web.VerifiedSnapshot{}, fmt.Errorf("%s is intact, but %w", s.Location, err)
	}
	return verified, nil
}
