package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/internal/clock"
)

// The Lease that protects an upgrade of the cluster.
const (
	LeaseNamespace = metav1.NamespaceSystem
	LeaseName      = "provision-upgrade"
)

// LockOptions are the options of Lock.
type LockOptions struct {
	// Holder is the name of the controller. It should not change when the controller restarts. Then the
	// controller only waits for some renewals, and not for Duration.
	Holder string
	// Duration is how long a holder counts as alive after its last renewal. 0 means 15 minutes. It must
	// be longer than the API may be unavailable while control planes reboot.
	Duration time.Duration
	// Renew is the time between two renewals. 0 means 10 seconds.
	Renew time.Duration
	// Lost is called once if this process loses the Lease. It may be nil.
	Lost func(error)
}

const (
	defaultDuration = 15 * time.Minute
	defaultRenew    = 10 * time.Second
	// watchedRenewals is how many renewals to wait for before a Lease is taken over. A living holder
	// never misses so many in a row while the API answers.
	watchedRenewals = 3
)

// LockedError means that another controller holds the Lease.
type LockedError struct {
	Holder string
	// Renewed is the time of its last renewal, and Until is when it no longer counts as alive. Both are
	// by its own clock.
	Renewed, Until time.Time
}

// Error returns who holds the Lease, and what to do if that controller is dead.
func (e *LockedError) Error() string {
	return fmt.Sprintf("%s is running a rollout on this cluster: it holds the Lease %s/%s and last renewed it at %s; wait for it to finish; if it is dead, wait until %s or delete the Lease",
		e.Holder, LeaseNamespace, LeaseName, e.Renewed.UTC().Format(time.RFC3339), e.Until.UTC().Format(time.RFC3339))
}

// Lock is a Lease that this process holds. It is renewed until Release.
type Lock struct {
	cluster *Cluster
	options LockOptions
	stop    context.CancelFunc
	done    chan struct{}

	mu    sync.Mutex
	lease *coordinationv1.Lease // the version that this process wrote last
	lost  error
}

// Lock takes the Lease of the cluster and renews it, or returns a *LockedError. It takes over a Lease if
// the holder seems to be dead, or was an earlier process of this controller. Before that it waits for
// some renewals, because clocks differ, and the earlier process may still be alive.
func (c *Cluster) Lock(ctx context.Context, o LockOptions) (*Lock, error) {
	o.Duration, o.Renew = cmp.Or(o.Duration, defaultDuration), cmp.Or(o.Renew, defaultRenew)
	if o.Holder == "" {
		return nil, errors.New("a Lease needs the name of its holder")
	}
	lease, err := c.acquire(ctx, o)
	if err != nil {
		var locked *LockedError
		if errors.As(err, &locked) {
			return nil, err
		}
		return nil, c.publicFailure(ctx, fmt.Sprintf("acquire the Lease %s/%s", LeaseNamespace, LeaseName), err)
	}
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	l := &Lock{cluster: c, options: o, stop: stop, done: make(chan struct{}), lease: lease}
	go l.renew(renewing)
	return l, nil
}

func (c *Cluster) acquire(ctx context.Context, o LockOptions) (*coordinationv1.Lease, error) {
	lease, err := leases.get(ctx, c, LeaseNamespace, LeaseName)
	if apierrors.IsNotFound(err) {
		lease = &coordinationv1.Lease{
			TypeMeta:   metav1.TypeMeta{APIVersion: coordinationv1.SchemeGroupVersion.String(), Kind: "Lease"},
			ObjectMeta: metav1.ObjectMeta{Namespace: LeaseNamespace, Name: LeaseName},
		}
		claim(lease, o)
		lease, err = leases.create(ctx, c, LeaseNamespace, lease)
		if apierrors.IsAlreadyExists(err) {
			return nil, c.lockedByOther(ctx)
		}
		return lease, err
	}
	if err != nil {
		return nil, err
	}
	if holder := holderOf(lease); holder != "" {
		if holder != o.Holder && time.Now().Before(expiryOf(lease)) {
			return nil, lockedBy(lease)
		}
		if err := clock.Sleep(ctx, watchedRenewals*o.Renew); err != nil {
			return nil, err
		}
	}
	claim(lease, o)
	// This update fails if the holder is alive, because it has written another version since.
	lease, err = leases.update(ctx, c, LeaseNamespace, lease)
	if apierrors.IsConflict(err) {
		return nil, c.lockedByOther(ctx)
	}
	return lease, err
}

// lockedByOther returns the error for a Lease that another controller took at the same time.
func (c *Cluster) lockedByOther(ctx context.Context) error {
	lease, err := leases.get(ctx, c, LeaseNamespace, LeaseName)
	if err != nil {
		return err
	}
	return lockedBy(lease)
}

func lockedBy(lease *coordinationv1.Lease) error {
	locked := &LockedError{Holder: cmp.Or(holderOf(lease), "another controller"), Until: expiryOf(lease)}
	if lease.Spec.RenewTime != nil {
		locked.Renewed = lease.Spec.RenewTime.Time
	}
	return locked
}

// claim makes this process the holder of the Lease.
func claim(lease *coordinationv1.Lease, o LockOptions) {
	now, seconds, transitions := metav1.NowMicro(), int32(max(o.Duration.Seconds(), 1)), int32(1)
	if lease.Spec.LeaseTransitions != nil {
		transitions += *lease.Spec.LeaseTransitions
	}
	lease.Spec.HolderIdentity, lease.Spec.LeaseDurationSeconds, lease.Spec.LeaseTransitions = &o.Holder, &seconds, &transitions
	lease.Spec.AcquireTime, lease.Spec.RenewTime = &now, &now
}

func holderOf(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}

func expiryOf(lease *coordinationv1.Lease) time.Time {
	if lease.Spec.RenewTime == nil || lease.Spec.LeaseDurationSeconds == nil {
		return time.Time{}
	}
	return lease.Spec.RenewTime.Add(time.Duration(*lease.Spec.LeaseDurationSeconds) * time.Second)
}
