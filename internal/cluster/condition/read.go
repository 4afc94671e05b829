package condition

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/provisioner/web"
)

// Source is the part of a web.Controller that every one has. Read finds the other parts by their methods.
type Source interface {
	Inventory(ctx context.Context) (web.InventoryInfo, error)
	Upgrades(ctx context.Context) ([]web.UpgradeInfo, error)
}

// optional calls a method that a source may lack.
func optional[S, T any](src Source, errs *error, read func(S) (T, error)) (result T) {
	if able, is := src.(S); is {
		var err error
		result, err = read(able)
		*errs = errors.Join(*errs, err)
	}
	return result
}

type (
	suspensionReader interface {
		Suspensions(ctx context.Context) ([]web.Suspension, error)
	}
	comparisonReader interface {
		Comparisons(ctx context.Context) ([]web.Comparison, error)
	}
	backupReader interface {
		BackupStatuses(ctx context.Context) ([]web.BackupStatus, error)
	}
	restoreReader interface {
		PendingRestores(ctx context.Context) (web.PendingRestores, error)
	}
	rotationReader interface {
		UnfinishedRotations(ctx context.Context) (map[string]*record.Rotation, error)
	}
)

// Read returns the conditions of some clusters. Without any names, it returns those that have a rollout, a suspension, a restore or a rotation.
func Read(ctx context.Context, src Source, clusters []string, now time.Time) ([]web.Condition, error) {
	inventory, _ := src.Inventory(ctx) // the daemon of a command has none
	upgrades, err := src.Upgrades(ctx)
	jobs := optional(src, &err, func(s web.JobManager) ([]web.Job, error) { return s.Jobs(ctx, "") })
	suspended := optional(src, &err, func(s suspensionReader) ([]web.Suspension, error) { return s.Suspensions(ctx) })
	comparisons := optional(src, &err, func(s comparisonReader) ([]web.Comparison, error) { return s.Comparisons(ctx) })
	backups := optional(src, &err, func(s backupReader) ([]web.BackupStatus, error) { return s.BackupStatuses(ctx) })
	restores := optional(src, &err, func(s restoreReader) (web.PendingRestores, error) { return s.PendingRestores(ctx) })
	rotations := optional(src, &err, func(s rotationReader) (map[string]*record.Rotation, error) { return s.UnfinishedRotations(ctx) })
	verdicts := optional(src, &err, func(s web.ClusterHealthReader) ([]web.ClusterHealth, error) { return s.ClusterHealths(ctx, "") })
	if len(clusters) == 0 {
		clusters = namedIn(upgrades, suspended, restores, rotations)
	}
	all := make([]web.Condition, 0, len(clusters))
	for _, name := range clusters {
		f := Facts{
			Cluster: name, Now: now, Inventory: inventory, Restores: restores, Rotation: rotations[name],
			Jobs:        slices.DeleteFunc(slices.Clone(jobs), func(j web.Job) bool { return j.Cluster != name }),
			Suspensions: slices.DeleteFunc(slices.Clone(suspended), func(s web.Suspension) bool { return s.Cluster != name && s.Cluster != "" }),
			Rollout:     first(upgrades, func(u web.UpgradeInfo) bool { return u.Cluster == name && u.Active }, func(u web.UpgradeInfo) bool { return u.Cluster == name }),
			Comparison:  first(comparisons, func(c web.Comparison) bool { return c.Cluster == name }),
			Backup:      first(backups, func(b web.BackupStatus) bool { return b.Cluster == name }),
			Health:      first(verdicts, func(h web.ClusterHealth) bool { return h.Cluster == name }),
		}
		if f.Health.Status == web.ClusterUnhealthy {
			f.Nodes = optional(src, &err, func(s web.StatusReader) ([]web.NodeStatus, error) { return s.Statuses(ctx, name) })
		}
		all = append(all, Of(f))
	}
	if err != nil {
		return nil, fmt.Errorf("read the conditions of the clusters: %w", err)
	}
	return all, nil
}

func namedIn(upgrades []web.UpgradeInfo, suspended []web.Suspension, restores web.PendingRestores, rotations map[string]*record.Rotation) []string {
	names := map[string]bool{}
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
