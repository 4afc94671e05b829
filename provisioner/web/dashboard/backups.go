package dashboard

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/web"
)

var needBackup = needKind{groupFailed, "No backup", ""}

// backupWatcher is a Controller that backs up etcd.
type backupWatcher interface {
	BackupStatuses(ctx context.Context) ([]web.BackupStatus, error)
}

// backup returns the status of a cluster's etcd backups, or the zero one.
func (s *snapshot) backup(cluster string) web.BackupStatus {
	if i := slices.IndexFunc(s.backups, func(b web.BackupStatus) bool { return b.Cluster == cluster }); i >= 0 {
		return s.backups[i]
	}
	return web.BackupStatus{}
}

// addBackups adds the clusters whose backups fail or are overdue.
func (l *needList) addBackups(now *snapshot, c commands) {
	for _, b := range now.backups {
		n := need{Kind: needBackup, Places: []place{{Cluster: b.Cluster, Command: c.line([]string{"cluster", "backup", "take", b.Cluster})}}}
		switch {
		case b.Error != "":
			n.Cause, n.Detail, n.Since, n.alike = "the scheduled etcd snapshot is failing", b.Error, b.FailingSince, b.Error
			n.Remedy = "fix the cause, then take a snapshot or wait for the retry"
		case b.Overdue:
			n.Cause, n.Remedy = "the latest etcd snapshot is more than two intervals old", "take a snapshot"
		default:
			continue
		}
		l.add(n)
	}
}
