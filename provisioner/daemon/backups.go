package daemon

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// backupKeeper takes the etcd snapshots, on request and on a schedule.
type backupKeeper struct {
	*environment
	inventory  *inventorySync
	leadership *siteLeadership
	jobs       *jobTable
	events     *eventLog
}

// withBackups calls use with the backups of a cluster of the newest inventory.
func withBackups[T any](ctx context.Context, bk *backupKeeper, name string, use func(*cluster.Backups, context.Context) (T, error)) (none T, _ error) {
	return withCluster(ctx, bk, name, func(ctx context.Context, g source.Generation) (T, error) {
		backups, err := bk.host.Backups(ctx, name, g)
		if err != nil {
			return none, err
		}
		return use(backups, ctx)
	})
}

// withCluster calls use with the newest inventory, if that has the cluster.
func withCluster[T any](ctx context.Context, bk *backupKeeper, name string, use func(context.Context, source.Generation) (T, error)) (none T, _ error) {
	g := bk.inventory.newestGeneration()
	if g.Tree == nil || !slices.ContainsFunc(g.Tree.Nodes, func(n inventory.Node) bool { return n.Cluster == name }) {
		return none, api.NotFound("the inventory has no cluster %s", name)
	}
	defer g.Pin()()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	value, err := use(ctx, g)
	if _, classified := errors.AsType[*api.Error](err); err != nil && !classified && ctx.Err() == nil {
		err = api.Unavailable(err, "") // the storage or the cluster has failed, not the daemon
	}
	return value, err
}

// Snapshots implements api.Controller.
func (d *Daemon) Snapshots(ctx context.Context, name string) ([]api.Snapshot, error) {
	return withBackups(ctx, d.backups, name, (*cluster.Backups).List)
}

// VerifySnapshot implements api.Controller.
func (d *Daemon) VerifySnapshot(ctx context.Context, name string, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	if filepath.IsAbs(r.Name) {
		return withCluster(ctx, d.backups, name, func(ctx context.Context, g source.Generation) (api.VerifiedSnapshot, error) {
			return d.host.VerifySnapshotFile(ctx, name, g, r)
		})
	}
	return withBackups(ctx, d.backups, name, func(b *cluster.Backups, ctx context.Context) (api.VerifiedSnapshot, error) { return b.Verify(ctx, r) })
}

// TakeSnapshot implements api.Controller.
func (d *Daemon) TakeSnapshot(ctx context.Context, name string) (api.TakenSnapshot, error) {
	return d.backups.takeSnapshot(ctx, name, (*cluster.Backups).Take)
}

// TakeSnapshotWithoutQuorum implements api.Controller.
func (d *Daemon) TakeSnapshotWithoutQuorum(ctx context.Context, name string) (api.TakenSnapshot, error) {
	return d.backups.takeSnapshot(ctx, name, (*cluster.Backups).TakeWithoutQuorum)
}

func (bk *backupKeeper) takeSnapshot(ctx context.Context, name string, take func(*cluster.Backups, context.Context) (api.TakenSnapshot, error)) (api.TakenSnapshot, error) {
	l, err := bk.leadership.leader()
	if err != nil {
		return api.TakenSnapshot{}, err
	}
	schedule := l.backups.of(name) // another cluster may have the name when the snapshot is stored
	taken, err := withBackups(ctx, bk, name, take)
	if err != nil || bk.own { // a command opens the state only to read
		return taken, err
	}
	bk.events.announce(name, "", lifecycle.BackupTaken, fmt.Sprintf("the etcd snapshot is in %s (%s)", taken.Location, humanize.IBytes(uint64(max(taken.Size, 0)))), nil)
	for _, warning := range taken.Warnings {
		bk.events.announce(name, "", lifecycle.BackupWarning, warning, nil)
	}
	if schedule != nil && taken.Encrypted {
		schedule.Succeeded(taken.Taken)
	}
	return taken, nil
}
