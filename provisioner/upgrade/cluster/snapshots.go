package cluster

import (
	"context"

	"github.com/talos-provision/provision/provisioner/internal/backup"
	"github.com/talos-provision/provision/provisioner/internal/live"
)

// BackupConfig is the section backup of provision.yaml.
type BackupConfig = backup.Config

// DefaultBackupConfig returns the defaults.
func DefaultBackupConfig() BackupConfig { return backup.DefaultConfig() }

// repository returns the cluster's repository, or nil if neither backup nor upgrade.snapshots is configured.
func (o Options) repository(c *live.Cluster) (*backup.Repository, error) {
	return backup.New(o.Backup, backup.Plain{Folder: o.Config.Snapshots, Keep: o.Config.KeepSnapshots}, c.Name, backup.OwnerOf(c))
}

// snapshots takes the snapshot before a rollout.
type snapshots struct{ etcd backup.Etcd }

func (s snapshots) Folder() string { return s.etcd.Repository.Location() }

func (s snapshots) Take(ctx context.Context, _ string) (string, error) {
	saved, err := s.etcd.TakeBeforeRollout(ctx)
	for _, warning := range saved.Warnings {
		s.etcd.Cluster.Log.WarnContext(ctx, warning)
	}
	return saved.Location, err
}
