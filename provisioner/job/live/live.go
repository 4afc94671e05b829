// Package live gives a job access to a running cluster: its members, the machines behind them, its Talos and Kubernetes
// APIs, its claim in the state, and its events. Every job that works on a running cluster uses it, and so does a backup.
package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Options say which cluster is meant, and how it is reached.
type Options struct {
	Name string
	// Inventory is the folder that Tree was read from.
	Inventory string
	Tree      *inventory.Tree
	// InstallerRegistry is upgrade.registry. With it, a config that the job has rendered is not rendered again.
	InstallerRegistry string
	// StandIns are members without a file. They are added to Tree, also after a Reload, and replace the node with their File.
	StandIns []inventory.Node
	State    *store.Store
	// Access returns the talosconfig of a node's cluster, or nil if the inventory names none.
	Access func(inventory.Node) (*talos.Access, error)
	// Dial logs in to the BMC of a node.
	Dial func(context.Context, inventory.Node) (*bmc.Client, error)
	// Leases returns the addresses that our DHCP gave to each MAC. It may be nil.
	Leases func() map[string][]netip.Addr
	// KubeconfigFile replaces the kubeconfig from a control plane. It may be empty.
	KubeconfigFile string
	// CallTimeout limits one API call, and Poll is the interval of Await.
	CallTimeout, Poll time.Duration
	// Publish gets every event after it was stored.
	Publish func(store.Event)
	Log     *slog.Logger
	// Simulated replaces the clients that use the network. It is nil outside tests.
	Simulated *Clients
}

// Cluster is a handle for one piece of work. It is safe for concurrent use.
type Cluster struct {
	Options
	Clients Clients
	// Fleet has the whole inventory, because a machine may turn out to be a node of another cluster.
	Fleet *observation.Fleet

	// newest is nil unless a daemon follows the inventory.
	newest func() source.Generation

	mu sync.Mutex
	// reloaded is nil until Reload has read the folder.
	reloaded *inventory.Tree
	// observed has the machines that Identify has seen, by node ID.
	observed map[string]*observation.Machine
	// moved has the addresses that nodes have got since Identify, by node name.
	moved map[string]string
	// positions says where in the tree MemberAt has last found each address.
	positions map[string]int

	// searches has the observer that the calls of Locate share.
	searches struct {
		sync.Mutex
		observer *observation.Observer
		began    time.Time
	}
}

// New contacts nothing.
func New(o Options) *Cluster {
	o.Tree = o.withStandIns(o.Tree)
	c := &Cluster{Options: o, Fleet: observation.NewFleet(o.Tree.Nodes), moved: map[string]string{}}
	c.Clients = c.networkClients()
	if o.Simulated != nil {
		c.Clients = *o.Simulated
	}
	return c
}

// Registry returns the cluster records for the inventory that the work began with, in which the cluster has its name.
func (c *Cluster) Registry() clusters.Registry {
	return clusters.Registry{State: c.State, Folder: c.Inventory, Nodes: c.Tree.Nodes}
}

// Refused says why a job would be unsafe. Nothing was done.
type Refused string

// Error implements error.
func (r Refused) Error() string { return string(r) }

// Claim claims every node of the cluster in the state. This excludes the other jobs of this process, and the controllers that
// share the state. The error wraps workloads.ErrLocked if one of them has a node.
func (c *Cluster) Claim(ctx context.Context, what string) (release func(context.Context) error, err error) {
	if _, err := c.Registry().Sync(c.Name); err != nil {
		return nil, err
	}
	if former, err := c.Registry().StoredName(c.Name); err != nil {
		return nil, err
	} else if former != c.Name {
		return nil, fmt.Errorf("%w: %s was renamed, and a job still works under a former name: see `provision status`", workloads.ErrLocked, c.Name)
	}
	nodes := c.Nodes()
	ids := make([]string, 0, len(nodes))
	for _, n := range nodes {
		ids = append(ids, n.ID())
	}
	claim, err := c.State.Claim(ctx, ids, what)
	if errors.Is(err, store.ErrClaimed) {
		return nil, fmt.Errorf("%w: %w", workloads.ErrLocked, err)
	}
	if err != nil {
		return nil, err
	}
	return claim.Release, nil
}

// Announce stores an event, and then publishes it.
func (c *Cluster) Announce(event store.Event) error {
	if err := c.State.Tell(event); err != nil {
		return err
	}
	c.Publish(event)
	return nil
}

// Await polls until nothing is left to wait for, or until the timeout. Errors do not end it, because the API server may have
// just lost a control plane.
func (c *Cluster) Await(ctx context.Context, timeout time.Duration, poll func(context.Context) (waits string, err error)) error {
	err := guard.Retry(ctx, time.Now().Add(timeout), c.Poll, func() error {
		waits, err := poll(ctx)
		if err == nil && waits != "" {
			return fmt.Errorf("after %v, %s", timeout.Round(time.Second), waits)
		}
		return err
	})
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}
