package dashboard

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

var needBackup = needKind{groupFailed, "No backup", ""}

// backup returns the status of a cluster's etcd backups, or the zero one.
func (s *snapshot) backup(cluster string) api.BackupStatus {
	if i := slices.IndexFunc(s.backups, func(b api.BackupStatus) bool { return b.Cluster == cluster }); i >= 0 {
		return s.backups[i]
	}
	return api.BackupStatus{}
}
