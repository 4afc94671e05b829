// Package cluster connects a rollout to a cluster of the inventory. It knows the nodes of the cluster and how to reach
// them, and turns the request of a person into the options of package rollout.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/job/rotate"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Options configure an Upgrade or a Removal.
type Options struct {
	Config  Config
	Backup  backup.Config
	Request api.UpgradeRequest
	// SettingsFile is the file that Config and Backup were read from, for messages. It may be empty.
	SettingsFile string
	// MinRebootInterval is the shortest time between two power cycles of a machine (I7).
	MinRebootInterval time.Duration
	// Factory is the URL of the Image Factory. Releases is the file that keeps its list of versions.
	Factory, Releases string
	// FactoryClient sends the requests to the factory. It may be nil for a public one.
	FactoryClient *http.Client
	// Kubeconfig is a file that replaces the kubeconfig from a control plane node. It may be empty.
	Kubeconfig string
	// Inventory is the folder that Tree was read from. It is read again during the upgrade.
	Inventory string
	Tree      *inventory.Tree
	State     *store.Store
	// Holder names this controller to others. It is the same for each of its processes.
	Holder string
	// Access returns the talosconfig of a node's cluster, or nil if the inventory names none.
	Access func(inventory.Node) (*talos.Access, error)
	// Dial logs in to the BMC of a node.
	Dial func(context.Context, inventory.Node) (*bmc.Client, error)
	// Leases returns the addresses that our DHCP gave to each MAC. It may be nil.
	Leases func() map[string][]netip.Addr
	// Controller boots nodes from the network. Pull downloads their boot files before that.
	Controller *install.Controller
	Pull       func(context.Context, []inventory.Node) error
	// Publish gets every event after it was stored.
	Publish func(store.Event)
	Log     *slog.Logger
	// Simulated replaces the clients that use the network. Only the tests of this module can set it.
	Simulated *live.Clients

	standIns []inventory.Node
}

func (o Options) settingsFile() string { return cmp.Or(o.SettingsFile, "provision.yaml") }

// handle returns a handle on the cluster of the request.
func (o Options) handle() *live.Cluster {
	return live.New(live.Options{
		Name: o.Request.Cluster, Inventory: o.Inventory, Tree: o.Tree, StandIns: o.standIns, State: o.State, Access: o.Access, Dial: o.Dial, Leases: o.Leases,
		KubeconfigFile: o.Kubeconfig, CallTimeout: o.Config.CallTimeout, Poll: o.Config.Poll, Publish: o.Publish, Log: o.Log, Simulated: o.Simulated,
		InstallerRegistry: o.Config.Registry,
	})
}

// Upgrade is an upgrade of one cluster that somebody asked for.
type Upgrade struct {
	Options
	// asked is Request without what the inventory adds.
	asked api.UpgradeRequest
	Live  *live.Cluster
	Ctx   context.Context // ends when the cluster's Lease is lost
	Lost  context.CancelCauseFunc
	// API is nil unless ReachKubernetes has reached it.
	API live.Kubernetes
	// Software and target are what will run, and in which version.
	Software rollout.Software
	target   release.Version
	// follows is true if the target came from the inventory.
	follows bool
	// automatic is true if no person asked for it. granted are the risks that only the inventory accepts.
	automatic bool
	granted   []approval.Risk
	canary    []string
	Exclude   []string
	NoBMC     bool   // only Talos is asked
	runner    runner // nil until Plan was called
	runID     string
	// endpoints has the answer of apiAt for each endpoint. movesEndpoint is true once a node is known to get another one.
	endpoints     sync.Map
	movesEndpoint atomic.Bool

	// PartOf is the ID of the wipe that this reboot belongs to, and OrderReboot replaces its call of Talos.
	PartOf      string
	OrderReboot func() error
	// SkipsChecks leaves out the user's checks, but not the hooks.
	SkipsChecks bool

	// proposal replaces the inventory's targets if an untrusted commit is planned.
	proposal *proposal

	// compares is true if the plan is only shown. compared is then nil, or has the nodes whose configs matter.
	compares bool
	compared map[string]bool

	// rotation is nil unless the rollout is a pass of a rotation of secrets.
	rotation *rotate.Pass

	effects *effects
	// manifestsFlag is Request.Manifests without the inventory's default.
	manifestsFlag components.Manifests

	mu sync.Mutex
	// kubernetes is the cluster's Kubernetes API. It is nil until we have reached it.
	kubernetes *kubernetes.Cluster
	// excludedByInventory are those of exclude that the request selects.
	excludedByInventory []string
	// factsOfNode are what each node last reported about itself, by its address.
	factsOfNode map[string]identity.Facts
	// claimed means that the run has locked the cluster in the state, and etcdNoted that the cluster's record knows of its etcd.
	claimed, etcdNoted atomic.Bool
}

// New reads the request. It returns a api.ErrInvalid if the request or the inventory is wrong.
func New(ctx context.Context, o Options) (*Upgrade, error) {
	policy := o.Tree.Policy(o.Request.Cluster)
	if o.Request.Defrag { // they are for changes that may break a node
		policy.Exclude, policy.Canary = "", ""
	}
	u := Open(ctx, o)
	byRequest, err := u.unselected()
	if err != nil {
		return nil, err
	}
	u.Request.Exclude = kinds.MergeExclusions(o.Request.Exclude, policy.Exclude, o.Request.Continue)
	if u.Exclude, err = u.unselected(); err != nil {
		return nil, err
	}
	isByRequest := setOf(byRequest)
	u.excludedByInventory = slices.DeleteFunc(slices.Clone(u.Exclude), func(name string) bool { return isByRequest[name] })
	if u.canary, err = u.readCanary(cmp.Or(o.Request.Canary, policy.Canary)); err != nil {
		return nil, err
	}
	if o.Request.Canary == "" { // the cluster's canary need not be among the selected nodes
		u.canary = slices.DeleteFunc(u.canary, func(name string) bool { return slices.Contains(u.Exclude, name) })
	}
	if err := u.Live.CheckAccess(u.Live.Nodes()...); err != nil {
		return u, api.Invalid(err, "")
	}
	return u, nil
}

// Open only knows the cluster, and not the request.
func Open(ctx context.Context, o Options) *Upgrade {
	u := &Upgrade{
		Options: o, asked: o.Request, Live: o.handle(), factsOfNode: map[string]identity.Facts{},
		effects: newEffects(o.State), manifestsFlag: components.Manifests(o.Request.Manifests),
	}
	u.Ctx, u.Lost = context.WithCancelCause(ctx)
	return u
}

// Plan returns what the upgrade will do. It also checks that each machine is the right one. It changes nothing.
func (u *Upgrade) Plan(ctx context.Context) (rollout.Plan, error) {
	if err := u.chooseTarget(ctx); err != nil {
		return rollout.Plan{}, err
	}
	if err := u.Identify(ctx); err != nil {
		return rollout.Plan{}, err
	}
	if err := u.checkAddresses(); err != nil {
		return rollout.Plan{}, err
	}
	return u.plan(ctx)
}

func (u *Upgrade) plan(ctx context.Context) (rollout.Plan, error) {
	options, err := u.options(ctx)
	if err != nil {
		return rollout.Plan{}, err
	}
	if u.runner, err = u.newRunner(options); err != nil {
		return rollout.Plan{}, api.Invalid(err, "")
	}
	unfinished, err := u.runner.Unfinished(ctx)
	if err != nil {
		return rollout.Plan{}, err
	}
	u.runID = cmp.Or(unfinished, u.runner.RunID())
	u.planEffects(ctx)
	plan, err := u.runner.Plan(ctx)
	if err != nil {
		return plan, err
	}
	if plan.Continues == "" { // it replaces or preempts the unfinished run, if there is one
		u.runID = u.runner.RunID()
	}
	u.addIdentities(&plan)
	u.addHardwareNotes(ctx, &plan, options.PowerCycle)
	u.addStalePods(ctx, &plan)
	u.checkSnapshotStorage(ctx, options, &plan)
	plan.Findings = append(plan.Findings, u.effects.findings()...)
	if u.kind().Version == kinds.TalosVersion {
		plan.Findings = append(plan.Findings, checkReleased(u.Factory, options, plan)...)
		plan.Findings = append(plan.Findings, u.checkExtensions(ctx, options, plan)...)
		err = u.addUnapplied(ctx, &plan)
	}
	return plan, err
}

// RunID names the upgrade, or the unfinished one that continues. It is empty until Plan was called.
func (u *Upgrade) RunID() string { return u.runID }

// Run carries out the plan that Plan returned. It may be killed at any moment.
func (u *Upgrade) Run(ctx context.Context, plan rollout.Plan) (rollout.Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.Ctx, cancel)()
	if err := u.Live.NoteInstalled(u.runID); err != nil {
		return rollout.Result{Cluster: plan.Cluster, Target: plan.Target}, err
	}
	if err := Admit(plan, u.Request.Continue); err != nil {
		return rollout.Result{Cluster: plan.Cluster, Target: plan.Target}, fmt.Errorf("%w: %w", rollout.ErrParked, err)
	}
	if u.Request.Method == MethodPXE {
		// Without its image, a node would be stuck in iPXE. So all images are pulled before the first node is touched.
		if err := u.pullBootFiles(ctx, plan); err != nil {
			return rollout.Result{Cluster: plan.Cluster, Target: plan.Target}, err
		}
	}
	if err := u.noteRotation(); err != nil {
		return rollout.Result{Cluster: plan.Cluster, Target: plan.Target}, err
	}
	result, err := u.runner.Run(ctx)
	if err == nil || errors.Is(err, rollout.ErrHeld) {
		err = errors.Join(err, u.tellPending(&result))
	}
	if u.kind().Configures {
		err = errors.Join(err, u.noteUndone(result))
	}
	if cause := context.Cause(u.Ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = fmt.Errorf("stopped: %w", cause)
	}
	return result, err
}

// Abandon ends the unfinished upgrade of the cluster.
func (u *Upgrade) Abandon(ctx context.Context) (rollout.Result, error) {
	return u.AbandonIn(ctx, u.Runs())
}

// AbandonIn is Abandon for the run that a store has.
func (u *Upgrade) AbandonIn(ctx context.Context, runs rollout.Store) (rollout.Result, error) {
	custom, err := u.custom(u.Config.timeouts())
	if err != nil {
		return rollout.Result{}, api.Invalid(err, "")
	}
	runner, err := rollout.New(rollout.Options{
		Cluster: u.Request.Cluster, Target: release.Version{Major: 1}, NoDrain: true, // Abandon uses neither of the last two
		Members: u.ListMembers, Talos: talosNodes{u}, Store: runs, Custom: custom, Holder: u.Holder, Publish: u.Publish, Log: u.Log,
	})
	if err != nil {
		return rollout.Result{}, api.Invalid(err, "")
	}
	return runner.Abandon(ctx)
}
