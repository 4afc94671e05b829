package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// errTaken means that another controller has the Lease, or that it was deleted.
var errTaken = errors.New("this controller has lost the rollout Lease: another controller took it, or it was deleted; find out which before you continue")

// renew renews the Lease until it is stopped or the Lease is lost. If the API does not answer, it tries
// again, because the control planes reboot one after the other.
func (l *Lock) renew(ctx context.Context) {
	defer close(l.done)
	tick := time.NewTicker(l.options.Renew)
	defer tick.Stop()
	renewed := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		err := l.write(ctx, func(lease *coordinationv1.Lease) {
			now := metav1.NowMicro()
			lease.Spec.RenewTime = &now
		})
		switch {
		case err == nil:
			renewed = time.Now()
			continue
		case ctx.Err() != nil:
			return
		case errors.Is(err, errTaken):
		case time.Since(renewed) < l.options.Duration:
			continue
		default:
			err = fmt.Errorf("the rollout Lease could not be renewed for %v, so another controller may take over the cluster: %w", l.options.Duration, err)
		}
		l.mu.Lock()
		l.lost = err
		l.mu.Unlock()
		if l.options.Lost != nil {
			l.options.Lost(err)
		}
		return
	}
}

// write changes the Lease, unless another controller has taken it.
func (l *Lock) write(ctx context.Context, change func(*coordinationv1.Lease)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		next := l.lease.DeepCopy()
		change(next)
		written, err := leases.update(ctx, l.cluster, LeaseNamespace, next)
		switch {
		case err == nil:
			l.lease = written
			return nil
		case apierrors.IsNotFound(err):
			return errTaken
		case !apierrors.IsConflict(err):
			return l.cluster.publicFailure(ctx, "renew the rollout Lease", err)
		}
		// The writer may have been this process, if the answer to its last request was lost.
		seen, err := leases.get(ctx, l.cluster, LeaseNamespace, LeaseName)
		switch {
		case apierrors.IsNotFound(err):
			return errTaken
		case err != nil:
			return l.cluster.publicFailure(ctx, "renew the rollout Lease", err)
		case !l.holds(seen):
			return errTaken
		}
		l.lease = seen
	}
}

// holds reports whether this process still holds the Lease.
func (l *Lock) holds(seen *coordinationv1.Lease) bool {
	return seen.UID == l.lease.UID && holderOf(seen) == l.options.Holder &&
		seen.Spec.AcquireTime != nil && seen.Spec.AcquireTime.Equal(l.lease.Spec.AcquireTime)
}

// Release gives up the Lease. It returns an error if this process had lost the Lease before.
func (l *Lock) Release(ctx context.Context) error {
	l.stop()
	<-l.done
	l.mu.Lock()
	lost := l.lost
	l.mu.Unlock()
	if lost != nil {
		return lost
	}
	return l.write(ctx, func(lease *coordinationv1.Lease) {
		nobody := ""
		lease.Spec.HolderIdentity = &nobody
	})
}
