package daemon

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// ManagedError refuses the job of a command, because a daemon with another state manages the cluster. Only that state has the
// cluster's holds, suspension and history.
type ManagedError struct {
	Cluster string
	Lease   kubernetes.ControllerLease
}

// Error implements error.
func (e *ManagedError) Error() string {
	return fmt.Sprintf("%s is managed by the daemon on %s, whose holds and jobs are not in this state", e.Cluster, e.Lease.Host)
}

// leaseLookup is one reading of a cluster's controller Leases.
type leaseLookup struct {
	done   chan struct{}
	leases []kubernetes.ControllerLease // empty if they cannot be read
}

// lookUpControllers starts to read the Leases of a cluster, once for a command. It returns nil if they do not matter. They never
// do to a serving daemon, which is a controller itself.
func (lk *leaseKeeper) lookUpControllers(cluster string) *leaseLookup {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	l, _ := lk.leadership.current()
	if lk.lookups == nil || l == nil || lk.lookups[cluster] != nil {
		return lk.lookups[cluster]
	}
	lookup := &leaseLookup{done: make(chan struct{})}
	ctx := l.ctx
	g := lk.inventory.newestGeneration()
	err := lk.leadership.whileLeading(l, func() error {
		l.jobs.Add(1)
		return nil
	})
	if err != nil {
		return nil
	}
	lk.lookups[cluster] = lookup
	go func() {
		defer l.jobs.Done()
		defer close(lookup.done)
		api, err := lk.host.ControllerLeases(ctx, cluster, g)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, controllers.Timeout)
			defer cancel()
			lookup.leases, err = api.ControllerLeases(ctx)
		}
		if err != nil { // a cluster that is down must remain repairable from anywhere
			lk.opts.Log.Debug("the controller Leases cannot be read", "cluster", cluster, "error", err)
		}
	}()
	return lookup
}

// refuseManaged returns a *ManagedError if a command's job would change what a daemon with another state manages.
func (lk *leaseKeeper) refuseManaged(ctx context.Context, p planned) error {
	cluster := p.past.Cluster
	lookup := lk.lookUpControllers(cluster)
	if lookup == nil || p.passive {
		return nil
	}
	select {
	case <-lookup.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	own, err := lk.controllerLease()
	if err != nil {
		return err
	}
	var sites []string
	for _, n := range lk.inventory.newestGeneration().Tree.Nodes {
		if n.Cluster == cluster && (len(p.touches) == 0 || slices.Contains(p.touches, n.Name)) {
			sites = append(sites, n.Labels[install.SiteLabel])
		}
	}
	if l, found := controllers.FindBlocking(lookup.leases, own, sites); found {
		return &ManagedError{Cluster: cluster, Lease: l}
	}
	return nil
}
