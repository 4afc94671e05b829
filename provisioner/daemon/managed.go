package daemon

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/cluster/controllers"
	"github.com/talos-provision/provision/provisioner/install"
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
func (d *Daemon) lookUpControllers(cluster string) *leaseLookup {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.host.leases == nil || d.lookups == nil || d.leading == nil || d.lookups[cluster] != nil {
		return d.lookups[cluster]
	}
	lookup, ctx, g := &leaseLookup{done: make(chan struct{})}, d.leading.ctx, d.generation
	d.lookups[cluster] = lookup
	d.leading.jobs.Go(func() {
		defer close(lookup.done)
		api, err := d.host.leases.ControllerLeases(ctx, cluster, g)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, controllers.Timeout)
			defer cancel()
			lookup.leases, err = api.ControllerLeases(ctx)
		}
		if err != nil { // a cluster that is down must remain repairable from anywhere
			d.opts.Log.Debug("the controller Leases cannot be read", "cluster", cluster, "error", err)
		}
	})
	return lookup
}

// refuseManaged returns a *ManagedError if a command's job would change what a daemon with another state manages.
func (d *Daemon) refuseManaged(ctx context.Context, p planned) error {
	cluster := p.past.Cluster
	lookup := d.lookUpControllers(cluster)
	if lookup == nil || p.passive {
		return nil
	}
	select {
	case <-lookup.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	own, err := d.controllerLease()
	if err != nil {
		return err
	}
	var sites []string
	for _, n := range d.newestGeneration().Tree.Nodes {
		if n.Cluster == cluster && (len(p.touches) == 0 || slices.Contains(p.touches, n.Name)) {
			sites = append(sites, n.Labels[install.SiteLabel])
		}
	}
	if l, found := controllers.FindBlocking(lookup.leases, own, sites); found {
		return &ManagedError{Cluster: cluster, Lease: l}
	}
	return nil
}
