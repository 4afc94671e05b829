package condition

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/backlog"
)

// Source is the part of the daemon that conditions are read from.
type Source interface {
	ClusterHealths(ctx context.Context, cluster string) ([]api.ClusterHealth, error)
	Statuses(ctx context.Context, cluster string) ([]api.NodeStatus, error)
	Inventory(ctx context.Context) (api.InventoryInfo, error)
	Upgrades(ctx context.Context) ([]api.UpgradeInfo, error)
	Jobs(ctx context.Context, cluster string) ([]api.Job, error)
	Suspensions(ctx context.Context) ([]api.Suspension, error)
	Nodes(ctx context.Context, cluster string) ([]store.Node, error)
	Holds(ctx context.Context) ([]store.Hold, error)
	Comparisons(ctx context.Context) ([]api.Comparison, error)
	BackupStatuses(ctx context.Context) ([]api.BackupStatus, error)
	PendingRestores(ctx context.Context) (api.PendingRestores, error)
	UnfinishedRotations(ctx context.Context) (map[string]*record.Rotation, error)
}

// Stored has what only a daemon can read, by cluster.
type Stored struct {
	Records       map[string]record.Cluster
	Backlogs      map[string]backlog.Cluster
	CleanupErrors map[string]string
	Recoveries    map[string]time.Time
	// Withdrawn are the IDs of the rollouts for Facts.IsWithdrawn.
	Withdrawn   []string
	IsOfCommand bool
	Unprobed    bool
	// NeedsBackupKey is the same for all clusters.
	NeedsBackupKey bool
}

// Read returns the conditions of some clusters. Without any names, it returns those that have a rollout, a suspension, a restore, a rotation
// or an open job.
func Read(ctx context.Context, src Source, stored Stored, clusters []string, now time.Time) ([]api.Condition, error) {
	inventory, _ := src.Inventory(ctx) // the daemon of a command has none
	upgrades, err := src.Upgrades(ctx)
	jobs, errJobs := src.Jobs(ctx, "")
	suspended, errSuspended := src.Suspensions(ctx)
	comparisons, errComparisons := src.Comparisons(ctx)
	backups, errBackups := src.BackupStatuses(ctx)
	restores, errRestores := src.PendingRestores(ctx)
	rotations, errRotations := src.UnfinishedRotations(ctx)
	verdicts, errVerdicts := src.ClusterHealths(ctx, "")
	holds, errHolds := src.Holds(ctx)
	readNodes := sync.OnceValues(func() ([]api.NodeStatus, error) { return src.Statuses(ctx, theOnlyOne(clusters)) })
	readRecords := sync.OnceValues(func() ([]store.Node, error) { return src.Nodes(ctx, theOnlyOne(clusters)) })
	err = errors.Join(err, errHolds, errJobs, errSuspended, errComparisons, errBackups, errRestores, errRotations, errVerdicts)
	if len(clusters) == 0 {
		clusters = namedIn(upgrades, suspended, restores, rotations, stored.Records)
	}
	all := make([]api.Condition, 0, len(clusters))
	for _, name := range clusters {
		f := Facts{
			Cluster: name, Now: now, Inventory: inventory, Restores: restores, Rotation: rotations[name],
			Record: stored.Records[name], Backlog: stored.Backlogs[name], CleanupError: stored.CleanupErrors[name],
			Jobs:        slices.DeleteFunc(slices.Clone(jobs), func(j api.Job) bool { return j.Cluster != name }),
			Suspensions: slices.DeleteFunc(slices.Clone(suspended), func(s api.Suspension) bool { return s.Cluster != name && s.Cluster != "" }),
			Rollout:     first(upgrades, func(u api.UpgradeInfo) bool { return u.Cluster == name && u.Active }, func(u api.UpgradeInfo) bool { return u.Cluster == name }),
			Comparison:  first(comparisons, func(c api.Comparison) bool { return c.Cluster == name }),
			Backup:      first(backups, func(b api.BackupStatus) bool { return b.Cluster == name }),
			Health:      first(verdicts, func(h api.ClusterHealth) bool { return h.Cluster == name }),
		}
		f.Holds = slices.DeleteFunc(slices.Clone(holds), func(h store.Hold) bool { return h.Cluster != name })
		f.IsWithdrawn = slices.Contains(stored.Withdrawn, f.Rollout.ID)
		f.Recovered = stored.Recoveries[name]
		f.IsOfCommand = stored.IsOfCommand
		f.Unprobed = stored.Unprobed
		f.NeedsBackupKey = stored.NeedsBackupKey
		if f.needsNodes() {
			nodes, errNodes := readNodes()
			f.Nodes = slices.DeleteFunc(slices.Clone(nodes), func(n api.NodeStatus) bool { return n.Cluster != name })
			records, errRecords := readRecords()
			f.Failures = slices.DeleteFunc(slices.Clone(records), func(n store.Node) bool {
				return n.Cluster != name || !lifecycle.State(n.State).GivenUp()
			})
			err = errors.Join(err, errNodes, errRecords)
		}
		all = append(all, Of(f))
	}
	if err != nil {
		return nil, fmt.Errorf("read the conditions of the clusters: %w", err)
	}
	return all, nil
}

// needsNodes is false for most clusters of a large fleet, whose nodes would take long to list.
func (f Facts) needsNodes() bool {
	isQuiet := len(f.Holds) == 0 && len(f.Backlog.Nodes) == 0 && len(f.Record.Open) == 0 && !f.Rollout.IsStopped()

	return f.Health.Status != api.ClusterHealthy || !isQuiet
}

// theOnlyOne returns "", which stands for all clusters, unless there is exactly one.
func theOnlyOne(clusters []string) string {
	if len(clusters) != 1 {
		return ""
	}

	return clusters[0]
}

func namedIn(upgrades []api.UpgradeInfo, suspended []api.Suspension, restores api.PendingRestores, rotations map[string]*record.Rotation, records map[string]record.Cluster) []string {
	names := map[string]bool{}
	for name, c := range records {
		if len(c.Open) > 0 {
			names[name] = true
		}
	}
	for name := range rotations {
		names[name] = true
	}
	for _, u := range upgrades {
		names[u.Cluster] = true
	}
	for _, s := range suspended {
		names[s.Cluster] = true
	}
	for _, r := range restores.Unfinished {
		names[r.Cluster] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// first returns the first item that passes the earliest test that any passes, or the zero value.
func first[T any](all []T, tests ...func(T) bool) (item T) {
	for _, test := range tests {
		if i := slices.IndexFunc(all, test); i >= 0 {
			return all[i]
		}
	}
	return item
}
