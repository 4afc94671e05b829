package host

import (
	"context"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
)

// BackupConfig returns the settings of etcd backups.
func (h *Host) BackupConfig() backup.Config { return h.opts.Upgrades.Backup }

// Backups returns the etcd backups of a cluster.
func (h *Host) Backups(ctx context.Context, name string, g source.Generation) (*cluster.Backups, error) {
	return cluster.NewBackups(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: name}, g, nil, nil))
}

// VerifySnapshotFile verifies a snapshot that need not be among the backups of its cluster.
func (h *Host) VerifySnapshotFile(ctx context.Context, name string, g source.Generation, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	return cluster.VerifyFile(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: name}, g, nil, nil), r)
}
