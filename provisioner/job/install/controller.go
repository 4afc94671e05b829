// Package install installs Talos on the machines of an inventory. It plans what a run would do to each node.
// It then takes every node from state to state until the Talos at its address is up and is proven to run
// on the right machine.
//
// The planner (plan.go) observes every node and decides about it (judge.go). Run (run.go) stores these
// decisions (addnodes.go), and starts a pipeline for each node. pipeline.go has its phases, and
// moves.go the moves between their states. The boot services report what they see (observe.go), and ask
// the director what a machine may boot (director.go). Every step that switches or wipes a machine needs
// a permit (permit.go).
//
// Notes such as (I1) name the rule that a piece of code keeps. docs/contributing/architecture.md lists these rules.
package install

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
	"github.com/talos-provision/provision/pxe/assets"
)

// BMC is what the controller needs from the BMC of a node. *bmc.Client implements it.
type BMC interface {
	Identify(ctx context.Context) (bmc.Identity, error)
	Arm(ctx context.Context, r bmc.BootRequest) (bmc.BootOverride, error)
	Disarm(ctx context.Context) error
	BootOverride(ctx context.Context) (bmc.BootOverride, error)
	PowerOff(ctx context.Context) error
	PowerOn(ctx context.Context) error
	Close(ctx context.Context) error
}

// Dialer logs in to the BMC of a node. The caller closes the result.
type Dialer func(ctx context.Context, n inventory.Node) (BMC, error)

// Prober asks the Talos API of a host without a certificate. talos.Prober implements it.
type Prober interface {
	Probe(ctx context.Context, host string) talos.Observation
	Disks(ctx context.Context, host string) ([]talos.Disk, error)
	// Apply sends a machine config. With dryRun, Talos only checks it. Before, confirm must accept
	// the machine at the other end of the same connection (I5).
	Apply(ctx context.Context, host string, config []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error)
	// MaintenanceLog returns the newest lines of the kernel log of a node in maintenance. confirm
	// is the same as for Apply.
	MaintenanceLog(ctx context.Context, host string, confirm func(talos.Observation) error) ([]string, error)
	Links(ctx context.Context, host string) ([]talos.Link, error)
	preflight.DiskProber
	preflight.VolumeWiper
}

// Admin asks and changes nodes that have a machine config. It uses the client certificate of their
// cluster. talos.Admin implements it.
type Admin interface {
	observation.Admin
	guard.VIPNode

	DiskUsage(ctx context.Context, host string) ([]talos.DiskUsage, error)
	Links(ctx context.Context, host string) ([]talos.Link, error)
	Hardware(ctx context.Context, host string) (canonical.Hardware, error)
	HasFile(ctx context.Context, host, path string) (bool, error)

	Configs(ctx context.Context, host string) (active, stored []byte, err error)
	Reconfigure(ctx context.Context, host string, data []byte, mode talos.ApplyMode, undoAfter time.Duration) error
	Pull(ctx context.Context, host, image string, progress func(string)) error
	Reboot(ctx context.Context, host string, mode talos.RebootMode) error

	// KernelLog returns the newest lines of a node's kernel log.
	KernelLog(ctx context.Context, host string) ([]string, error)
	// LastWords returns the last lines that Talos wrote to the kernel log of the node, errors
	// first.
	LastWords(ctx context.Context, host string) (string, error)
	InstallerFailure(ctx context.Context, host string) (output string, failures int, err error)
	FailureCauses(ctx context.Context, host string) ([]string, error)
	Redact(ctx context.Context, host, message string) (string, error)

	EtcdEmpty(ctx context.Context, host string) (bool, error)
	// EtcdRemove asks the etcd member on a host to remove another member permanently.
	EtcdRemove(ctx context.Context, host string, member uint64) error
	Bootstrap(ctx context.Context, host string) error

	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
	// SandboxImage returns the image with which the node starts every pod.
	SandboxImage(ctx context.Context, host string) (string, error)
}

// Configs makes the machine config of a node. The result is false if the node has none.
// machineconfig.Source implements it.
type Configs interface {
	Render(n inventory.Node) (machineconfig.Config, bool, error)
	// DiskOrigin names the line that chose the install disk of a node, or returns "".
	DiskOrigin(n inventory.Node) string
}

// Inventory is one generation of the inventory files.
type Inventory struct {
	// Nodes are the nodes of all clusters, because machines are identified over all of them (I1).
	Nodes []inventory.Node
	// Folder is where their files are. The paths of bootstrap steps begin there.
	Folder string
	// Configs makes the machine configs. If it is nil, no node has one.
	Configs Configs
	// Access returns what reaches the configured nodes of n's cluster. It returns nil without an
	// error if the inventory names no talosconfig. Calls that change a machine first ask confirm,
	// over the same connection, whether the machine is the node (I5).
	Access func(n inventory.Node, confirm func(identity.Facts) error) (Admin, error)
	// Guards returns what protects the working nodes of a cluster. Package host sets it. It is nil in all generations, or
	// in none. Then nothing delays a reinstallation.
	Guards guard.ReinstallSource
	// Pods reaches the Kubernetes API of a cluster. If it is nil, or returns errors.ErrUnsupported, no node has to start a pod.
	Pods func(ctx context.Context, cluster string) (Pods, error)
	// NewestSnapshot returns the location of an etcd backup that may be a cluster's, or "". It may be nil.
	NewestSnapshot func(ctx context.Context, cluster string) (string, error)
}

// Options are what a Controller works with. Dial and Prober are required. Run also needs Store, and
// Plan uses it to find an interrupted run.
type Options struct {
	// Inventory is the first generation. SetInventory replaces it.
	Inventory Inventory
	// BootURL is the HTTP address of the boot services, such as http://10.0.0.1:8080. It is needed
	// for BMCs that get a URI, with bmc.boot uefi-http and virtual-media.
	BootURL string
	Dial    Dialer
	Prober  Prober
	// Outlets has the power drivers of provision.yaml. It may be nil.
	Outlets *outlet.Set
	// Delivery is how machine configs reach their nodes. Empty means DeliverByAPI.
	Delivery Delivery
	// Kexec waives the proof that the firmware boots a new installation (I28).
	Kexec bool
	// Site is the value of SiteLabel of the nodes that this controller works on. Empty means all
	// nodes.
	Site    string
	Store   *store.Store
	Power   power.Limits
	Budgets Budgets
	// Leases returns the addresses that our DHCP gave to each MAC, from all valid leases, with the
	// latest first. A MAC is in lower case with colons. The addresses of nodes without a static
	// address are found this way after a restart of this process. They also decide who may fetch a
	// machine config. Leases is nil if another server gives the addresses.
	Leases func() map[string][]netip.Addr
	// HaltingSchematic returns the ID of a schematic that halts at an installation, and is otherwise that of a signed image.
	// It returns "" unless the boot server has that image. It may be nil.
	HaltingSchematic func(signed assets.Ref) string
	// PollInterval is how often a node is asked. The default is one second. A node whose kernel
	// starts is asked four times as often, and a node that has not come so far five times less
	// often.
	PollInterval time.Duration
	// OnEvent is called with every stored event, one at a time. It must return soon.
	OnEvent func(store.Event)
	// Log gets everything that is not an event. It may be nil.
	Log *slog.Logger
}

// SiteLabel is the label that says which site's controller works on a node, if several sites share
// an inventory.
const SiteLabel = "site"

// Controller plans and carries out runs, and decides for the boot services what a machine may boot.
// Several runs can work at the same time, on different clusters. It is safe for concurrent use.
type Controller struct {
	env      *environment
	planner  *planner
	director *director
	steps    *stepRunner
	gate     *powerGate
	proofs   *outletProofs

	beginning sync.Mutex // held by beginRun and EndDeparted

	mu      sync.Mutex
	running map[string]*run // the runs that have not ended, by cluster
}

// New makes a controller. It contacts no machine.
func New(opts Options) (*Controller, error) {
	if opts.Dial == nil || opts.Prober == nil {
		return nil, errors.New("create the controller: Dial and Prober are required")
	}

	env := newEnvironment(opts)
	proofs := &outletProofs{env: env, outletTurn: semaphore.NewWeighted(1)}

	return &Controller{
		env:      env,
		planner:  &planner{env: env},
		director: &director{env: env, proofs: proofs, boots: map[string]notedBoot{}},
		steps:    &stepRunner{env: env},
		gate:     newPowerGate(env),
		proofs:   proofs,
		running:  map[string]*run{},
	}, nil
}
