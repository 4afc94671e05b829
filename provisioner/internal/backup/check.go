package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/internal/restore"
)

const (
	// checkTimeout is short, because a person waits for the plan.
	checkTimeout = 10 * time.Second
	fullHint     = "free up space, or lower backup.keep and restart the daemon"
)

// Check returns why Save would fail for a snapshot as large as the newest one. It stores and removes nothing.
func (r *Repository) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	owner, err := r.identify()
	if err != nil {
		return err
	}
	found, err := r.scan(ctx, owner, r.root, r.encrypts())
	if err != nil {
		return err
	}
	var size, freed int64 = 1, 0
	if newest, exists := found.newest(); exists {
		size = max(newest.Size, size)
	}
	if own := found.only(Own); len(own) > 0 {
		_, surplus := r.retain(own, slices.MinFunc(own, byProgress).Generation)
		for _, s := range surplus {
			freed += s.Size
		}
	}
	if err := r.storage.check(ctx, size, freed); err != nil {
		return storageError{fmt.Errorf("write to %s: %w", r.Location(), explainWrite(err))}
	}
	return nil
}

// CheckStorage is Repository.Check for a caller without the state. It returns the location that it has checked, or "" if backups
// are off. The error is an fs.ErrPermission if only this user may lack access.
func (c *Config) CheckStorage(ctx context.Context, cluster string) (location string, _ error) {
	r, err := New(*c, Plain{}, cluster, func() (Owner, error) { return Owner{}, nil })
	if r == nil {
		return "", err
	}
	return r.Location(), r.Check(ctx)
}

// Remedy returns what to do about a failed backup of a cluster, and the command that follows it. err is nil for one that is only overdue.
func Remedy(cluster string, err error) (remedy, command string) {
	take := wording.Command("provision", "cluster", "backup", "take", cluster)
	if survivor, is := errors.AsType[survivorError](err); is {
		return "bring a majority of the control planes back, or save the data of " + survivor.Node.Name + " for a restore", survivor.Command()
	}
	switch {
	case err == nil:
		return "take a snapshot", take
	case errors.Is(err, restore.ErrUnfinished):
		return "finish the restore", wording.Command("provision", "cluster", "restore", cluster)
	case errors.Is(err, ErrStorage):
		return "fix the backup storage, then take a snapshot", take
	}
	return "bring etcd back, then take a snapshot", take
}
