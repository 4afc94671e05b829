package dashboard

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/web"
)

var needBackup = needKind{groupFailed, "No backup", ""}

// backup returns the status of a cluster's etcd backups, or the zero one.
func (s *snapshot) backup(cluster string) web.BackupStatus {
	if i := slices.IndexFunc(s.backups, func(b web.BackupStatus) bool { return b.Cluster == cluster }); i >= 0 {
		return s.backups[i]
	}
	return web.BackupStatus{}
}
