package daemon

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// parallelBackups limits the memory and the bandwidth when many clusters are due at once.
const parallelBackups = 2

// backupSchedules has the schedule of each cluster that the daemon leads.
type backupSchedules struct {
	mu  sync.Mutex
	all map[string]*backup.Schedule // it is replaced, never changed
}

func (s *backupSchedules) current() map[string]*backup.Schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}

func (s *backupSchedules) of(name string) *backup.Schedule { return s.current()[name] }

// scheduleBackups runs a schedule for each cluster of the site until the leadership ends. A suspension does not stop it,
// because a snapshot changes no node.
func (bk *backupKeeper) scheduleBackups(l *leading) error {
	config := bk.host.BackupConfig()
	if bk.own || !config.Enabled() {
		return nil
	}
	var running sync.WaitGroup
	defer running.Wait()
	type started struct {
		clusterID string
		schedule  *backup.Schedule
		stop      context.CancelFunc
	}
	byName, slots := map[string]started{}, semaphore.NewWeighted(parallelBackups)
	var identified *inventory.Tree
	var ids map[string]string
	for {
		if g := bk.inventory.newestGeneration(); g.Tree != identified {
			if now, err := bk.identifyOwnClusters(g); err != nil {
				bk.opts.Log.Warn("the backup schedules cannot follow the inventory; retrying", "error", err)
			} else {
				identified, ids = g.Tree, now
			}
		}
		for name, s := range byName {
			if ids[name] != s.clusterID { // its status is that of a cluster that no longer has the name
				s.stop()
				delete(byName, name)
			}
		}
		next := map[string]*backup.Schedule{}
		for name, id := range ids {
			if _, runs := byName[name]; !runs {
				schedule := bk.newSchedule(name, config.Interval, slots)
				ctx, stop := context.WithCancel(l.ctx)
				byName[name] = started{id, schedule, stop}
				running.Go(func() { schedule.Run(ctx) })
			}
			next[name] = byName[name].schedule
		}
		l.backups.mu.Lock()
		l.backups.all = next
		l.backups.mu.Unlock()
		if clock.Sleep(l.ctx, retryInterval) != nil {
			return nil
		}
	}
}

// identifyOwnClusters returns the IDs of the site's clusters by their names.
func (bk *backupKeeper) identifyOwnClusters(g source.Generation) (map[string]string, error) {
	defer g.Pin()()
	ids := map[string]string{}
	for _, name := range bk.ownClusters(g.Tree) {
		c, err := bk.registry(g).Identify(name)
		if err != nil {
			return nil, fmt.Errorf("identify the cluster %s: %w", name, err)
		}
		ids[name] = c.ID
	}
	return ids, nil
}

func (bk *backupKeeper) newSchedule(name string, interval time.Duration, slots *semaphore.Weighted) *backup.Schedule {
	return &backup.Schedule{
		Interval: interval,
		Newest: func(ctx context.Context) (time.Time, error) {
			newest, err := withBackups(ctx, bk, name, findNewestEncrypted)
			if err != nil || !newest.IsZero() || interval > 0 {
				return newest, err
			}
			// No own snapshot will follow by itself, so the metrics keep the one that a restore would use.
			unknown, err := withBackups(ctx, bk, name, (*cluster.Backups).List)
			if i := slices.IndexFunc(unknown, func(s api.Snapshot) bool { return s.Encrypted }); i >= 0 {
				newest = unknown[i].Taken
			}
			return newest, err
		},
		Scheduled: func(ctx context.Context) (time.Time, error) {
			return withBackups(ctx, bk, name, (*cluster.Backups).NewestScheduled)
		},
		Take: func(ctx context.Context) (time.Time, error) {
			if err := slots.Acquire(ctx, 1); err != nil {
				return time.Time{}, err
			}
			defer slots.Release(1)
			installing := hasActive[*installOp](bk.jobs, name)
			taken, err := bk.takeSnapshot(ctx, name, (*cluster.Backups).Take)
			if err != nil && (installing || hasActive[*installOp](bk.jobs, name)) { // a new cluster has no etcd until its run has ended
				err = installingError{err}
			}
			return taken.Taken, err
		},
		Changed: func(err error) {
			if err == nil {
				bk.events.announce(name, "", lifecycle.BackupRecovered, "etcd backups have recovered", nil)
				return
			}
			bk.opts.Log.Error("the etcd backup failed; retrying", "cluster", name, "error", err)
			bk.events.announce(name, "", lifecycle.BackupFailed, "the etcd backup failed; retrying", err)
		},
	}
}

// findNewestEncrypted keeps the schedule from writing into the plain folder of upgrade.snapshots.
func findNewestEncrypted(b *cluster.Backups, ctx context.Context) (time.Time, error) { //nolint:revive // it has the form of a method
	if !b.Encrypts() {
		return time.Time{}, backup.ErrOff
	}

	return b.Newest(ctx)
}

// installingError is no failure for a cluster that has never had a snapshot.
type installingError struct{ error }

func (installingError) Is(target error) bool { return target == backup.ErrNoCluster }

// BackupStatuses implements api.Controller.
func (d *Daemon) BackupStatuses(context.Context) ([]api.BackupStatus, error) {
	return d.backups.backupStatuses(), nil
}

func (bk *backupKeeper) backupStatuses() (all []api.BackupStatus) {
	l, err := bk.leadership.leader()
	if err != nil {
		return nil
	}
	schedules := l.backups.current()
	for _, name := range slices.Sorted(maps.Keys(schedules)) {
		s, interval := schedules[name].Status(), schedules[name].Interval
		if s.Newest.IsZero() && s.Err == nil {
			continue // it is not installed, or its first snapshot is under way
		}
		status := api.BackupStatus{
			Cluster: name, Newest: s.Newest, IntervalSeconds: interval.Seconds(), Error: fault.Text(s.Err), FailingSince: s.FailingSince,
			Overdue: interval > 0 && !s.Newest.IsZero() && time.Since(s.Newest) > 2*interval,
		}
		if s.Err != nil || status.Overdue {
			status.Remedy, status.Command = backup.Remedy(name, s.Err)
		}
		all = append(all, status)
	}
	return all
}

// backupMetrics describes the metrics of the schedules.
type backupMetrics struct{ newest, interval, failing *prometheus.Desc }

func newBackupMetrics(desc func(name, help string, labels ...string) *prometheus.Desc) backupMetrics {
	return backupMetrics{
		newest:   desc("backup_last_success_timestamp_seconds", "When the latest complete etcd snapshot was taken, or 0 if none is known.", "cluster"),
		interval: desc("backup_interval_seconds", "The time between scheduled etcd snapshots, or 0 without a schedule.", "cluster"),
		failing:  desc("backup_failing", "Whether the last scheduled etcd snapshot failed (1).", "cluster"),
	}
}

func (m backupMetrics) describe(to chan<- *prometheus.Desc) {
	to <- m.newest
	to <- m.interval
	to <- m.failing
}

func (m backupMetrics) collect(all []api.BackupStatus, gauge setGauge) {
	for _, s := range all {
		gauge(m.newest, float64(max(s.Newest.Unix(), 0)), s.Cluster)
		gauge(m.interval, s.IntervalSeconds, s.Cluster)
		gauge(m.failing, truth(s.Error != ""), s.Cluster)
	}
}
