package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// parallelRenewals keeps clusters that are down from delaying the others.
const parallelRenewals = 16

// leaseKeeper renews the controller Leases of a serving daemon, and reads them for the daemon of a command.
type leaseKeeper struct {
	*environment
	inventory  *inventorySync
	leadership *siteLeadership

	mu sync.Mutex
	// lookups has the Leases by cluster. It is nil unless this is the daemon of a command that must respect them.
	lookups map[string]*leaseLookup
}

// renewControllerLeases records in each cluster with a node of the site that this state manages it, until the leadership ends.
// The Leases are never released, so that they also protect the clusters during a restart.
func (lk *leaseKeeper) renewControllerLeases(l *leading) error {
	if lk.own {
		return nil
	}
	renewers := map[string]*leaseRenewer{}
	for {
		g := lk.inventory.newestGeneration()
		next := map[string]*leaseRenewer{}
		for _, n := range g.Tree.Nodes {
			if !lk.ofAnotherSite(n) && next[n.Cluster] == nil {
				next[n.Cluster] = cmp.Or(renewers[n.Cluster], &leaseRenewer{inventory: lk.inventory, log: lk.opts.Log, host: lk.host, cluster: n.Cluster})
			}
		}
		renewers = next
		if lease, err := lk.controllerLease(); err == nil { // the state reports its own failures
			var group errgroup.Group
			group.SetLimit(parallelRenewals)
			for _, r := range renewers {
				group.Go(func() error { r.renewAndLog(l.ctx, lease); return nil })
			}
			_ = group.Wait() // each has logged its error
		}
		if clock.Sleep(l.ctx, controllers.RenewInterval) != nil {
			return nil //nolint:nilerr // the end of the leadership is no failure
		}
	}
}

func (lk *leaseKeeper) controllerLease() (kubernetes.ControllerLease, error) {
	var contact kubernetes.Contact
	if lk.opts.Contact != nil {
		contact = lk.opts.Contact()
	}
	state, err := lk.opts.Store.ID()
	return kubernetes.ControllerLease{State: state, Site: lk.opts.Site, Contact: contact, Expires: time.Now().Add(controllers.LeaseDuration)}, err
}

// leaseRenewer renews the Lease in one cluster.
type leaseRenewer struct {
	inventory *inventorySync
	log       *slog.Logger
	host      Host
	cluster   string

	// api is kept between renewals, so that they ask no node. In another generation, the name may mean another cluster.
	api        controllers.API
	generation string
	hasRenewed bool
	// failing and rivals were logged last.
	failing bool
	rivals  []string
}

// renewAndLog logs only changes. A failure is no warning, because a cluster need not be installed, and the probes report an outage.
func (r *leaseRenewer) renewAndLog(ctx context.Context, own kubernetes.ControllerLease) {
	var all []kubernetes.ControllerLease
	err := surviving(func() (err error) {
		all, err = r.renew(ctx, own)
		return err
	})
	log := r.log.With("cluster", r.cluster)
	if err != nil && !r.failing && !errors.Is(ctx.Err(), context.Canceled) {
		log.Info("the controller Lease cannot be renewed; retrying", "error", err)
	}
	if r.failing = err != nil; r.failing {
		r.api = nil // the endpoint may have moved, or the certificate has expired
		return
	}
	var states []string
	for _, rival := range controllers.Rivals(all, own) {
		if states = append(states, rival.State); !slices.Contains(r.rivals, rival.State) {
			log.Warn("a daemon with another state manages the same nodes, and neither sees the other's holds: stop one, or share a state in etcd", "host", rival.Host)
		}
	}
	r.rivals = states
}

// renew returns the Leases of all daemons.
func (r *leaseRenewer) renew(ctx context.Context, own kubernetes.ControllerLease) (_ []kubernetes.ControllerLease, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if g := r.inventory.pinned(ctx); r.api == nil || r.generation != g.ID {
		if r.api, err = r.host.ControllerLeases(ctx, r.cluster, g); err != nil {
			return nil, err
		}
		r.generation = g.ID
	}
	ctx, cancel = context.WithTimeout(ctx, controllers.Timeout)
	defer cancel()
	all, err := r.api.ControllerLeases(ctx) // first, because a daemon on a copy of the state renews the same Lease
	if err != nil {
		return nil, err
	}
	if err := r.api.RenewControllerLease(ctx, own); err != nil {
		return nil, err
	}
	if !r.hasRenewed { // the state may have moved here
		all = slices.DeleteFunc(all, func(l kubernetes.ControllerLease) bool { return l.State == own.State })
	}
	r.hasRenewed = true
	return all, nil
}
