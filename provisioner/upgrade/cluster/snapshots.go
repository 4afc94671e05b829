package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/internal/backup"
	"github.com/talos-provision/provision/provisioner/internal/restore"
)

// BackupConfig is the section backup of provision.yaml.
type BackupConfig = backup.Config

// DefaultBackupConfig returns the defaults.
func DefaultBackupConfig() BackupConfig { return backup.DefaultConfig() }

// backups returns the cluster's repository, or nil if neither backup nor upgrade.snapshots is configured.
func (u *Upgrade) backups(context.Context) (*backup.Repository, error) {
	return backup.New(u.Backup, backup.Plain{Folder: u.Config.Snapshots, Keep: u.Config.KeepSnapshots}, u.Request.Cluster)
}

// snapshotter is a client that can copy etcd. talos.Admin implements it.
type snapshotter interface {
	EtcdSnapshot(ctx context.Context, host string, to io.Writer) error
}

// snapshots takes the snapshot before a rollout.
type snapshots struct {
	u          *Upgrade
	repository *backup.Repository
}

func (s snapshots) Folder() string { return s.repository.Location() }

// Take accepts a member without a quorum, because the rollout may be the repair.
func (s snapshots) Take(ctx context.Context, _ string) (string, error) {
	saved, err := s.u.saveSnapshot(ctx, s.repository, func(n inventory.Node) (uint64, error) {
		status, _ := s.u.adminOf(n).EtcdStatus(ctx, n.IP) // the snapshot gives the same error
		if status.Leader == 0 {
			return 0, nil // its index may be behind that of the last snapshot
		}
		return status.RaftIndex, nil
	})
	for _, warning := range saved.Warnings {
		s.u.Log.WarnContext(ctx, warning)
	}
	return saved.Location, err
}

// saveSnapshot asks one control plane after the other, until a snapshot is complete. admit returns the Raft index of a
// node's member, or why it must not be the source.
func (u *Upgrade) saveSnapshot(ctx context.Context, to *backup.Repository, admit func(inventory.Node) (uint64, error)) (backup.Saved, error) {
	if err := restore.Refuse(u.State, u.Request.Cluster); err != nil { // etcd may be empty or half recovered
		return backup.Saved{}, err
	}
	failures := []error{errors.New("no control plane returned a snapshot")}
	for _, n := range u.likelyControlPlanes() {
		client, ok := u.adminOf(n).(snapshotter)
		if !ok {
			continue
		}
		var saved backup.Saved
		raftIndex, err := admit(n)
		if err == nil {
			saved, err = to.Save(ctx, raftIndex, func(w io.Writer) error { return client.EtcdSnapshot(ctx, n.IP, w) })
		}
		if err == nil || errors.Is(err, backup.ErrStorage) || ctx.Err() != nil {
			return saved, err
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
	}
	return backup.Saved{}, errors.Join(failures...)
}
