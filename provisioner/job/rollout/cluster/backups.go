package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/restore"
)

// Backups takes, lists and verifies the etcd snapshots of the cluster in Options.Request. It asks no BMC.
type Backups struct{ etcd backup.Etcd }

// NewBackups returns a api.ErrInvalid that wraps backup.ErrOff if the cluster has no storage. It contacts nothing.
func NewBackups(_ context.Context, o Options) (*Backups, error) {
	c := o.handle()
	repository, err := o.repository(c)
	if err != nil {
		return nil, api.Invalid(err, "")
	}
	if repository == nil {
		return nil, api.Invalid(fmt.Errorf("%w: %w", backup.ErrOff, backup.ErrNoKey),
			"set backup.recipients in "+o.settingsFile()+", and restart the daemon; see "+wording.ManualURL("backups.md"))
	}
	return &Backups{backup.Etcd{Cluster: c, Repository: repository}}, nil
}

// VerifyFile is Backups.Verify for a request with an absolute path. It needs no backup storage.
func VerifyFile(ctx context.Context, o Options, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	c := o.handle()
	repository, err := o.repository(c)
	if err != nil {
		return api.VerifiedSnapshot{}, api.Invalid(err, "")
	}
	return (&Backups{backup.Etcd{Cluster: c, Repository: repository}}).Verify(ctx, r)
}

func describeSnapshot(s backup.Snapshot) api.Snapshot {
	return api.Snapshot{
		Name: s.Name, Location: s.Location, Taken: s.Taken, Size: s.Size, Encrypted: s.Encrypted, Generation: s.Generation, Ownership: string(s.Ownership),
		Alarm: s.Alarm, Implicit: s.Implicit,
	}
}

// Encrypts is false if the cluster has only the folder of upgrade.snapshots.
func (b *Backups) Encrypts() bool { return b.etcd.Repository.Encrypts() }

// NewestScheduled returns the time from which the schedule counts, or the zero time.
func (b *Backups) NewestScheduled(ctx context.Context) (time.Time, error) {
	return b.etcd.Repository.NewestScheduled(ctx)
}

// Newest returns the time of the cluster's newest snapshot, or the zero time.
func (b *Backups) Newest(ctx context.Context) (time.Time, error) {
	return b.etcd.Repository.Newest(ctx)
}

// List returns the snapshots that are not known to be another cluster's, newest first.
func (b *Backups) List(ctx context.Context) ([]api.Snapshot, error) {
	all, err := b.etcd.Repository.List(ctx)
	described := make([]api.Snapshot, 0, len(all))
	for _, s := range all {
		described = append(described, describeSnapshot(s))
	}
	return described, err
}

// Take stores a snapshot of a member that has a leader.
func (b *Backups) Take(ctx context.Context) (api.TakenSnapshot, error) {
	return describeSaved(b.etcd.Take(ctx))
}

// TakeWithoutQuorum also accepts a member without a leader, if that is ahead of the newest snapshot.
func (b *Backups) TakeWithoutQuorum(ctx context.Context) (api.TakenSnapshot, error) {
	return describeSaved(b.etcd.TakeWithoutQuorum(ctx))
}

func describeSaved(saved backup.Saved, err error) (api.TakenSnapshot, error) {
	return api.TakenSnapshot{Snapshot: describeSnapshot(saved.Snapshot), Warnings: saved.Warnings}, err
}

// Verify reads a whole snapshot, and checks its encryption, etcd's checksum, and that it is this cluster's.
func (b *Backups) Verify(ctx context.Context, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	keys := backup.NewKeyring(b.etcd.Cluster, string(r.Identities))
	verified, err := b.etcd.Verify(ctx, backup.Reader{Backups: b.etcd.Repository, Keys: keys, SkipHashCheck: r.SkipHashCheck}, r.Name)
	if errors.Is(err, backup.ErrNotFound) && r.Name != "" {
		err = api.NotFound("%v; %s shows the names", err, advice.BackupList.Of(b.etcd.Cluster.Name).Inline())
	}
	if locked := restore.LockedHeaders(keys); err != nil && len(locked) > 0 {
		refusal := api.Unavailable(err, "")
		refusal.Locked, err = locked, refusal
	}
	return api.VerifiedSnapshot{
		Snapshot: describeSnapshot(verified.Snapshot), SHA256: verified.Sum, HashSkipped: verified.HashSkipped, OwnerChecked: verified.OwnerChecked,
	}, err
}
