package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/clusters"
)

// Both are short, because a person waits for the plan.
const (
	checkTimeout = 10 * time.Second
	sizeTimeout  = 2 * time.Second
)

// Check returns why Save would fail for a snapshot as large as the newest one. It stores and removes nothing.
func (r *Repository) Check(ctx context.Context) error { return cmp.Or(r.keyErr, r.checkFor(ctx, 0)) }

// CheckStorage is Repository.Check for a snapshot as large as etcd's database is now, if a control plane tells that in time.
func (e Etcd) CheckStorage(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	for _, n := range e.Cluster.LikelyControlPlanes() {
		if status, err := e.Cluster.Talos(n).EtcdStatus(asking, n.IP); err == nil {
			return cmp.Or(e.Repository.keyErr, e.Repository.checkFor(ctx, status.DBSize))
		}
	}
	return e.Repository.Check(ctx)
}

// checkFor takes the size of the newest snapshot for a size of 0.
func (r *Repository) checkFor(ctx context.Context, size int64) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	owner, err := r.identify()
	if err != nil {
		return err
	}
	found, err := r.scan(ctx, owner, r.root, r.encrypts)
	if err != nil {
		return err
	}
	newest := found.newest()
	id := cmp.Or(owner.ID, newest.clusterID) // without the state, that is the best guess
	own := slices.DeleteFunc(found.only(Own, Unknown), func(s Snapshot) bool { return id == "" || s.clusterID != id })
	var freed int64
	if len(own) > 0 {
		kept, surplus := r.retain(own, slices.MinFunc(own, byProgress).Generation)
		_, spared := r.spare(kept)
		if r.implicit {
			spared = r.listExpendable(kept)
		}
		for _, s := range slices.Concat(surplus, spared) {
			freed += s.Size
		}
	}
	if err := r.storage.check(ctx, cmp.Or(size, newest.Size, 1), freed); err != nil {
		return storageError{fmt.Errorf("write to %s: %w", r.Location(), r.explainWrite(err))}
	}
	return nil
}

// CheckStorage is Repository.Check for a caller without the state. It returns the location that it has checked, or "" if backups
// are off. The error is an fs.ErrPermission if only this user may lack access.
func (c *Config) CheckStorage(ctx context.Context, cluster string) (location string, _ error) {
	return checkWithoutState(ctx, *c, Plain{}, cluster)
}

// CheckStorage is like that of Config.
func (p Plain) CheckStorage(ctx context.Context, cluster string) (location string, _ error) {
	return checkWithoutState(ctx, Config{}, p, cluster)
}

func checkWithoutState(ctx context.Context, c Config, plain Plain, cluster string) (location string, _ error) {
	r, err := New(c, plain, cluster, func() (Owner, error) { return Owner{}, nil })
	if r == nil {
		return "", err
	}
	return r.Location(), r.checkFor(ctx, 0)
}

// Remedy returns what to do about a failed backup of a cluster, and the command that follows it. err is nil for one that is only overdue.
func Remedy(cluster string, err error) (remedy, command string) {
	take := advice.BackupTake.Of(cluster).String()
	if survivor, is := errors.AsType[survivorError](err); is {
		return "bring a majority of the control planes back, or save the data of " + survivor.Node.Name + " for a restore", survivor.Command()
	}
	switch {
	case err == nil:
		return "take a snapshot", take
	case errors.Is(err, clusters.ErrRestoreUnfinished):
		return "finish the restore", advice.Restore.Of(cluster).String()
	case errors.Is(err, ErrNoKey):
		return "set backup.recipients and restart the daemon, then take a snapshot", take
	case errors.Is(err, ErrStorage):
		return "fix the backup storage, then take a snapshot", take
	}
	return "bring etcd back, then take a snapshot", take
}
