package restore

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// A restore is first stored right before its first irreversible order. One that fails, is stopped or is killed earlier leaves no
// lock, no permission, no stale machine and no suspension behind.

// Suspend keeps automatic work off the cluster beyond the end of the restore. undo takes that back.
type Suspend func(context.Context) (undo func() error, err error)

// SuspendWith sets what the restore calls before it first changes the cluster.
func (r *Restore) SuspendWith(suspend Suspend) { r.suspend = suspend }

// commit stores the record before an order that cannot be undone (I8).
func (r *Restore) commit(ctx context.Context) (err error) {
	if r.begun {
		return r.save()
	}
	if r.suspend != nil {
		if r.unsuspend, err = r.suspend(ctx); err != nil {
			return err
		}
	}
	stale, err := r.newStale()
	if err == nil {
		err = r.record.Save(r.cluster.Registry(), r.Request.Cluster, stale...)
	}
	if r.begun = err == nil; err != nil {
		return errors.Join(err, r.unsuspend())
	}
	return nil
}

// save stores the progress of a restore that has begun.
func (r *Restore) save() error {
	if !r.begun {
		return nil
	}
	return r.record.Save(r.cluster.Registry(), r.Request.Cluster)
}

// discard takes commit back, after every control plane has refused its wipe.
func (r *Restore) discard() error {
	if err := clusters.DiscardRestore(r.cluster.Registry(), r.Request.Cluster); err != nil {
		return err
	}
	r.begun = false
	return r.unsuspend()
}

// missed returns the control planes that keep their old data. One that goes absent after the recovery was seen empty before it.
func (r *Restore) missed() []plane {
	return planesThat(r.planes, func(p plane) bool { return p.absent() && !r.continuesRecovery })
}

func (r *Restore) newStale() (stale []record.StaleMember, err error) {
	for _, p := range r.missed() {
		member, err := machines.NewStale(r.cluster.State, p.Node, r.id, time.Now())
		if err != nil {
			return nil, err
		}
		stale = append(stale, member)
	}
	return stale, nil
}

// endStale is for control planes that missed an earlier restore, and that this one has seen empty.
func (r *Restore) endStale() (err error) {
	for _, p := range r.taking() {
		err = errors.Join(err, p.Known.EndStale(r.cluster.State))
	}
	return err
}
