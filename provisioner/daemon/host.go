package daemon

import (
	"context"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// Source gives the inventory. *source.Source implements it.
type Source interface {
	Load(ctx context.Context) (source.Generation, error)
	Run(ctx context.Context) error
	Status() source.Status
	Reload()
	Name() string
}

// Host makes what the daemon works with from the configuration of this host.
type Host interface {
	// Inventory converts a generation for the controller.
	Inventory(g source.Generation) install.Inventory
	// Controller makes the controller of the site. onEvent gets every event.
	Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error)
	// Services makes the boot services, which ask the controller. They do not listen yet.
	Services(c *install.Controller, g source.Generation) (Services, error)
	// Upgrade makes an upgrade of the nodes of a generation. publish gets each of its events after it
	// was stored. A *web.Error tells the caller that the request makes no sense.
	Upgrade(ctx context.Context, r web.UpgradeRequest, g source.Generation, c *install.Controller, publish func(store.Event)) (Upgrade, error)
	// Removal makes the removal of a node from its cluster. by is the person who requests it.
	Removal(ctx context.Context, r web.RemovalRequest, by string, g source.Generation, publish func(store.Event)) (Removal, error)
	// Prepare gets everything that a plan needs, such as images, before a machine is touched.
	Prepare(ctx context.Context, plan install.Plan) error
}

// Services are the boot services of the site.
type Services interface {
	Listen(ctx context.Context) error
	Run(ctx context.Context) error
	Close()
	// Follow makes them serve another generation of the inventory.
	Follow(g source.Generation) error
}

// Upgrade is a rolling upgrade that was requested.
type Upgrade interface {
	Plan(ctx context.Context) (upgrade.Plan, error)
	// Run executes a plan that Plan returned. The process may be killed at any moment.
	Run(ctx context.Context, plan upgrade.Plan) (upgrade.Result, error)
	// Abandon ends the unfinished upgrade of the cluster.
	Abandon(ctx context.Context) (upgrade.Result, error)
	// RunID returns the ID of the upgrade. After Plan it is the ID of the upgrade that is continued, if
	// there is one.
	RunID() string
}

// Removal takes a node out of its cluster.
type Removal interface {
	Plan(ctx context.Context) (cluster.RemovalPlan, error)
	// Run removes the node. The process may be killed at any moment, and another Removal continues.
	Run(ctx context.Context) error
	RunID() string
	// Remains returns the line of the inventory that still installs the node, or "".
	Remains() string
}
