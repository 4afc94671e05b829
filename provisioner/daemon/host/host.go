// Package host makes what a daemon works with on this host: the controller, the boot services, the
// connections to BMCs, and upgrades. Everything follows from Options, which a command fills from
// provision.yaml.
package host

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/assets"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// Options describe a host.
type Options struct {
	// Site is the value of the label `site` of the nodes that this host works on. Empty means all nodes.
	Site string
	// Store is the state. store.None is enough to look at machines.
	Store *store.Store
	// Shared is true if other controllers use the same state. Then this host answers machines only
	// while it leads its site.
	Shared bool
	// Cache has the boot files. If it is nil, no machine boots from this host.
	Cache *assets.Cache
	// Planned are the nodes whose boot is planned although there is no Cache, as in a dry run.
	Planned []inventory.Node

	// Boot makes the options of the boot services. It is called each time they start, because this
	// host may have got another address since.
	Boot func() (pxe.Options, error)
	// GivesAddresses is true if the DHCP of this host gives addresses, and not only boot files.
	GivesAddresses bool
	// BootURL is where machines reach the HTTP service. It is called only if a BMC needs the URL.
	BootURL func() (string, error)
	// Unknown says how DHCP answers machines that are not in the inventory.
	Unknown dhcp.Admission

	// Delivery, Kexec, Power and Budgets are for the controller.
	Delivery install.Delivery
	Kexec    bool
	Power    power.Limits
	Budgets  install.Budgets
	Upgrades Upgrades

	// BMCs has one session for each BMC, and Password fetches the password of an account.
	BMCs     *bmc.Pool
	Password func(context.Context, inventory.BMC) (string, error)
	// Outlets has the power drivers. It may be nil.
	Outlets *outlet.Set

	// Metrics counts what happens. It may be nil.
	Metrics *metrics.Set
	Log     *slog.Logger
}

// Upgrades are the options for upgrades and removals.
type Upgrades struct {
	Config cluster.Config
	Backup backup.Config
	// SettingsFile is the file that these options were read from, for messages. It may be empty.
	SettingsFile string
	// Factory is the URL of the Image Factory, and Releases the file with its list of versions.
	Factory, Releases string
	// FactoryClient sends the requests to the factory. It may be nil for a public one.
	FactoryClient *http.Client
	// Kubeconfig is used instead of the one that a control plane node gives. It may be empty.
	Kubeconfig string
	// Holder names this controller to others. It is the same for each of its processes.
	Holder string
}

// Host makes what a daemon works with.
type Host struct {
	opts    Options
	serving atomic.Pointer[pxe.Services] // nil until the boot services were made
	halting haltingImages
}

var _ daemon.Host = (*Host)(nil)

// New makes a host. It opens nothing.
func New(o Options) *Host { return &Host{opts: o} }

// Inventory describes a generation to the controller.
func (h *Host) Inventory(g source.Generation) install.Inventory {
	configs := h.configs(g)
	return install.Inventory{
		Nodes: g.Tree.Nodes, Folder: g.Folder, Configs: useRepositoryPaths(configs, g),
		Access: adminsOf(machineconfig.NewAccesses(configs)), Guards: h.guards(g), Pods: h.pods(g),
		NewestSnapshot: func(ctx context.Context, name string) (string, error) { return h.newestSnapshot(ctx, name, g) },
	}
}

// newestSnapshot returns "" if a cluster has none. A failure of implicit backups holds no installation.
func (h *Host) newestSnapshot(ctx context.Context, name string, g source.Generation) (string, error) {
	location, err := h.findNewestSnapshot(ctx, name, g)
	if u := h.opts.Upgrades; !u.Backup.IsConfigured() && u.Config.Snapshots == "" {
		return location, nil
	}
	return location, err
}

func (h *Host) findNewestSnapshot(ctx context.Context, name string, g source.Generation) (string, error) {
	backups, err := h.Backups(ctx, name, g)
	if err != nil {
		return "", err
	}
	all, err := backups.List(ctx)
	if len(all) == 0 {
		return "", err
	}
	return all[0].Location, nil
}

// Controller makes the controller of the site.
func (h *Host) Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error) {
	h.opts.Metrics.Forget("") // another controller may have led the site meanwhile
	booted := i.Nodes
	if h.opts.Cache == nil {
		booted = h.opts.Planned
	}
	bootURL, err := h.bootURL(booted)
	if err != nil {
		return nil, err
	}
	o := h.opts
	return install.New(install.Options{
		Inventory: i, Site: o.Site, Store: o.Store, Delivery: o.Delivery, Kexec: o.Kexec, Power: o.Power, Budgets: o.Budgets, BootURL: bootURL,
		Dial: h.dial, Outlets: o.Outlets, Prober: talos.Prober{}, Leases: h.leases(), OnEvent: o.Metrics.Events(onEvent), Log: o.Log,
		HaltingSchematic: h.halting.find,
	})
}

// Prepare fetches the images of a plan before any machine is touched.
func (h *Host) Prepare(ctx context.Context, plan install.Plan) error {
	h.opts.Metrics.Forget(plan.Cluster) // a run begins, or continues after a pause
	if err := h.pull(ctx, imagesOfPlan(plan)); err != nil {
		return err
	}
	h.pullHaltingImages(ctx, plan)
	return ctx.Err()
}

// bootURL is where BMCs and nodes reach the boot services. It is empty if no node needs it before
// it asks this host.
func (h *Host) bootURL(nodes []inventory.Node) (string, error) {
	needed := slices.ContainsFunc(nodes, func(n inventory.Node) bool { return n.BMC.Boot != "" && n.BMC.Boot != string(bmc.BootPXE) })
	wanted := slices.ContainsFunc(nodes, func(n inventory.Node) bool { return n.SecureBoot })
	if !needed && !wanted {
		return "", nil
	}
	url, err := h.opts.BootURL()
	if err != nil && !needed {
		return "", nil // DHCP tells machines with Secure Boot too
	}
	return url, err
}
