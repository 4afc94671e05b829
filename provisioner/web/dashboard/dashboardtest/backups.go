package dashboardtest

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// BackupStatuses implements dashboard.Controller.
func (c *Control) BackupStatuses(context.Context) ([]api.BackupStatus, error) {
	return read(c, func(d *Data) []api.BackupStatus { return slices.Clone(d.Backups) })
}

// addBackups gives the running clusters a recent snapshot.
func (d *Data) addBackups(now time.Time) {
	for _, c := range d.Comparisons {
		d.Backups = append(d.Backups, api.BackupStatus{Cluster: c.Cluster, Newest: now.Add(-134 * time.Minute), IntervalSeconds: (6 * time.Hour).Seconds()})
	}
}
