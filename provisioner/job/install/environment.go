package install

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/tftp"
)

// environment is what plans, runs and the boot services all work with: the options, the present inventory, the ways to reach
// its machines, and the nodes that are being worked on. It is safe for concurrent use.
type environment struct {
	opts   Options
	fleet  *observation.Fleet
	active *activeNodes
	moves  moveSet
	dhcp   dhcpActivity
	// silentTFTP is the latest transfer that timed out at an address of no known node.
	silentTFTP atomic.Pointer[tftp.Transfer]
	// saveRecord is Store.Record. Tests replace it, to count records and to let it fail.
	saveRecord func(store.Node, store.Event, ...store.Machine) error
	// connectAPI is bootstrap.Connect, except in tests.
	connectAPI func(kubeconfig []byte) (bootstrap.API, error)

	refreshing sync.Mutex // held by refreshFleet
	publishing sync.Mutex // held by publish

	// mu protects the fields below, and opts.Power and opts.Budgets.
	mu        sync.Mutex
	inventory Inventory
	// configs are the machine configs that were already made, by cluster/name.
	configs map[string]renderedConfig
}

func newEnvironment(opts Options) *environment {
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}

	opts.PollInterval = cmp.Or(opts.PollInterval, time.Second)
	opts.Budgets = opts.Budgets.withDefaults()
	fleet := observation.NewFleet(opts.Inventory.Nodes)

	return &environment{
		opts:       opts,
		fleet:      fleet,
		active:     newActiveNodes(fleet),
		moves:      allowedMoves(),
		saveRecord: opts.Store.Record,
		connectAPI: bootstrap.Connect,
		inventory:  opts.Inventory,
		configs:    map[string]renderedConfig{},
	}
}

// ofOtherSite reports whether the controller of another site works on the node.
func (env *environment) ofOtherSite(n inventory.Node) bool {
	return env.opts.Site != "" && n.Labels[SiteLabel] != env.opts.Site
}

// publish passes an event that is already stored to OnEvent.
func (env *environment) publish(e store.Event) {
	if env.opts.OnEvent == nil {
		return
	}
	env.publishing.Lock()
	defer env.publishing.Unlock()
	env.opts.OnEvent(e)
}

// announce stores and publishes an event about the cluster of a run.
func (env *environment) announce(r *run, e store.Event) error {
	e.Time, e.Run, e.Cluster = time.Now().UTC(), r.ID, r.Cluster
	if err := env.opts.Store.Tell(e); err != nil {
		return err
	}
	env.publish(e)
	return nil
}
