package daemon

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// Source gives the inventory. *source.Source implements it.
type Source interface {
	Load(ctx context.Context) (source.Generation, error)
	Run(ctx context.Context) error
	Status() source.Status
	Reload()
	Name() string
	// Inspect fetches another commit than the one in use, one at a time.
	Inspect(ctx context.Context, hash string, inspect func(source.Proposal) error) error
}

// Host makes what the daemon works with from the configuration of this host. *host.Host implements it.
type Host interface {
	// Inventory converts a generation for the controller.
	Inventory(g source.Generation) install.Inventory
	// Controller makes the controller of the site. onEvent gets every event.
	Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error)
	// Services makes the boot services, which ask the controller. They do not listen yet.
	Services(c *install.Controller, g source.Generation) (Services, error)
	// Prepare gets everything that a plan needs, such as images, before a machine is touched.
	Prepare(ctx context.Context, plan install.Plan) error

	// Upgrade makes an upgrade of the nodes of a generation. publish gets each of its events after it
	// was stored. A *api.Error tells the caller that the request makes no sense.
	Upgrade(ctx context.Context, r api.UpgradeRequest, g source.Generation, c *install.Controller, publish func(store.Event)) (Upgrade, error)
	// Removal makes the removal of a node from its cluster. by is the person who requests it.
	Removal(ctx context.Context, r api.RemovalRequest, by string, g source.Generation, publish func(store.Event)) (Removal, error)
	// Wipe makes the wipe of a node's data disks.
	Wipe(ctx context.Context, r api.WipeRequest, g source.Generation, publish func(store.Event)) (*remove.Wipe, error)
	// Restore makes the restore of a cluster's etcd.
	Restore(ctx context.Context, r api.RestoreRequest, by string, g source.Generation, publish func(store.Event)) (*cluster.Restore, error)

	// BackupConfig returns the settings of etcd backups.
	BackupConfig() backup.Config
	// Backups returns the etcd backups of a cluster.
	Backups(ctx context.Context, name string, g source.Generation) (*cluster.Backups, error)
	// VerifySnapshotFile verifies a snapshot without a backup storage.
	VerifySnapshotFile(ctx context.Context, name string, g source.Generation, r api.VerifyRequest) (api.VerifiedSnapshot, error)

	// Fingerprint returns a text that changes with the machine config of a node.
	Fingerprint(g source.Generation, n inventory.Node) (string, error)
	// AskedValues returns those values of a config change that the machine config of a node still has.
	AskedValues(g source.Generation, n inventory.Node, values []string) ([]string, error)
	// PlanCommit compares the nodes of a generation with an untrusted commit.
	PlanCommit(ctx context.Context, cluster string, inUse source.Generation, p source.Proposal) (api.CommitPlan, error)

	// ProbeSources returns what the probes reach the machines of a generation with.
	ProbeSources(g source.Generation) probe.Sources
	// ControllerLeases connects to the API in which daemons record that they manage a cluster.
	ControllerLeases(ctx context.Context, cluster string, g source.Generation) (controllers.API, error)
}

// Services are the boot services of the site.
type Services interface {
	Listen(ctx context.Context) error
	Run(ctx context.Context) error
	Close()
	// Follow makes them serve another generation of the inventory.
	Follow(g source.Generation) error
}

// Upgrade is a rolling upgrade that was requested. Package host makes it of a *cluster.Upgrade.
type Upgrade interface {
	// Follow makes it ask the newest inventory before each node.
	Follow(newest func() source.Generation, always bool)
	Plan(ctx context.Context) (rollout.Plan, error)
	// KeepApproval makes Run continue without approving what the plan adds. It must be called after Plan.
	KeepApproval()
	// Run executes a plan that Plan returned. The process may be killed at any moment.
	Run(ctx context.Context, plan rollout.Plan) (rollout.Result, error)
	// RunID returns the ID of the upgrade. After Plan it is the ID of the upgrade that is continued, if
	// there is one.
	RunID() string

	// Compare shows what differs, at less cost than Plan.
	Compare(ctx context.Context) (rollout.Plan, error)
	// CompareOnly makes Compare leave out the configs of all nodes but these.
	CompareOnly(names map[string]bool)
	// Unmanaged returns the members of the cluster that have no file. It must be called after Compare.
	Unmanaged(ctx context.Context) ([]api.UnmanagedMember, error)

	// Abandon ends the unfinished upgrade of the cluster.
	Abandon(ctx context.Context) (rollout.Result, error)
	// Withdraw ends a rollout that the inventory no longer asks for.
	Withdraw(ctx context.Context, id string) (rollout.Result, error)
	// Uncordon returns the healthy nodes to service that the last rollout has left behind, or with all that any job has.
	Uncordon(ctx context.Context, all bool) (rollout.Result, error)
	// EndRemovalHooks runs the steps "after" that an interrupted removal owes.
	EndRemovalHooks(ctx context.Context) error
}

// Removal takes a node out of its cluster. *remove.Removal implements it.
type Removal interface {
	// Follow makes it ask the newest inventory for what is allowed.
	Follow(newest func() source.Generation)
	Plan(ctx context.Context) (remove.RemovalPlan, error)
	// Run removes the node. The process may be killed at any moment, and another Removal continues.
	Run(ctx context.Context) error
	RunID() string
	// Remains returns the line of the inventory that still installs the node, or "".
	Remains() string
}
