package rollout

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Options configure a run.
type Options struct {
	Cluster string
	// Software is what is upgraded. Empty means Talos. Package components upgrades Kubernetes.
	Software Software
	// Change is the kind of rollout. It is nil for an upgrade of Talos and for a reboot.
	Change Change
	// Target is the version that every node will run.
	Target release.Version
	// Downgrade allows a target of Talos that is older than what runs.
	Downgrade bool
	// Wanted returns the reason why the task of a node is no longer asked for. It is nil if the target cannot be withdrawn.
	Wanted func(context.Context, Record) error
	// Stops allows a run to take several minor versions, one stop after the other.
	Stops bool
	// Releases are the existing versions of Talos. If there are none, a list in this program is used.
	Releases []release.Version
	// ReleasesKept is when the Image Factory returned Releases. It is zero if it did so just now.
	ReleasesKept time.Time
	// Registry is where nodes pull installers from. The default is DefaultRegistry.
	Registry string
	// API forces one way to upgrade. Empty lets the plan choose for each node.
	API talos.UpgradeAPI
	// APIHost is the address of the node at which we reach the Kubernetes API. It is empty if that is no node.
	APIHost string
	// KubernetesVersion is used if the Kubernetes API cannot be asked.
	KubernetesVersion string

	// MaxUnavailable is how many workers may be unavailable at the same time. The zero Share means one, and a quarter of them
	// for a config change that restarts nothing.
	MaxUnavailable lifecycle.Share
	// Canary names the nodes that are upgraded first, one after the other.
	Canary []string
	// OrderLabel is a label. Its values give the order of the nodes.
	OrderLabel string
	// Exclude names nodes that are not upgraded.
	Exclude []string
	// ExcludedByInventory names those of Exclude that no person has named. The run still ends a turn that they have begun.
	ExcludedByInventory []string

	// NoDrain upgrades without cordon, drain and Kubernetes API.
	NoDrain bool
	// SingleNode accepts that the cluster is unavailable while its only control plane reboots.
	SingleNode bool
	// NoHealth skips the health check that Talos makes on a control plane, and ignores failing controllers and diagnostics.
	NoHealth bool
	// NoProbePod confirms changes without starting a pod on each node.
	NoProbePod bool
	// NoWorkloadWait ends the turn of a node without waiting for its workloads.
	NoWorkloadWait bool
	// PowerCycle reboots nodes through their firmware and not by kexec.
	PowerCycle bool
	// BMCRescue allows one power cycle by the BMC if a node does not come back.
	BMCRescue bool
	// Windows are the times in which the upgrade of a node may begin. Without windows, it may begin at any time.
	Windows maintenance.Windows
	// OutsideWindow allows a beginning outside the windows.
	OutsideWindow bool
	// Policy returns what the newest inventory allows. If it is nil, Windows and Granted hold for the whole run.
	Policy func() Policy
	// Granted are the risks that the inventory accepts and no flag does. Accepted are those of flags that have no option here.
	Granted, Accepted []approval.Risk
	// Unattended is true if nobody has confirmed the plan that continues a run, so that the stored approval stays.
	Unattended bool
	// Automatic is true if no person has asked for the run.
	Automatic bool
	// Continue resumes the unfinished run.
	Continue bool
	// NoPreemption keeps a config change from going before a stopped rollout of another kind.
	NoPreemption bool

	// MaxRaftLag is how many entries an etcd member may be behind. The default is 1000.
	MaxRaftLag uint64
	// Parallel is how many nodes are asked at the same time. The default is 16.
	Parallel int
	Timeouts guard.Timeouts

	// Members lists the nodes of the cluster. It is called again during the run, because nodes come and go.
	Members func(context.Context) ([]Member, error)
	Talos   Talos
	// Kubernetes may be nil with NoDrain.
	Kubernetes Kubernetes
	// NetBoot boots the target from the network before each installation. It is nil for upgrades by the disk.
	NetBoot NetBoot
	// Configs is only needed for a change of machine configs.
	Configs Configs
	// ManifestStep ends a change of machine configs that concerns the manifests. Without it, they stay pending.
	ManifestStep ManifestStep
	// Rotation is nil unless a change of machine configs is a pass of a rotation of secrets.
	Rotation Rotation
	// SkipManifests also skips a manifest step that an earlier process has begun.
	SkipManifests bool
	// BMC may be nil.
	BMC   BMC
	Store Store
	// Custom and Snapshots may be nil.
	Custom    guard.Custom
	Snapshots Snapshots
	// SnapshotOptional lets the rollout go on if its snapshot fails.
	SnapshotOptional bool
	// Locks also exclude controllers that use another store.
	Locks []Locker
	// Holder names this controller to others.
	Holder string
	// RunID names a new run.
	RunID string
	// Publish gets each event after it was written. Several nodes may call it, and Line, at the same time. Both
	// may be nil.
	Publish func(store.Event)
	// Line gets each line of output from pulls, drains and installers. Only the last lines of an installer are
	// stored.
	Line func(node, line string)
	Log  *slog.Logger
}

// Excludes reports whether a rollout leaves a machine out.
func (o Options) Excludes(m Machine) bool { return m.leftOut || slices.Contains(o.Exclude, m.Name) }

const defaultParallel = 16

var errNoDrain = errors.New("--no-drain does not use the Kubernetes API")

// complete fills in defaults. It returns an error if a necessary option is missing.
func (o Options) complete() (Options, error) {
	var missing []string
	for _, need := range []struct {
		what string
		have bool
	}{
		{"Cluster", o.Cluster != ""}, {"Target", o.Target != release.Version{} || !o.Software.kind().Versioned()}, {"Members", o.Members != nil},
		{"Talos", o.Talos != nil}, {"Store", o.Store != nil}, {"Kubernetes or NoDrain", o.Kubernetes != nil || o.NoDrain},
	} {
		if !need.have {
			missing = append(missing, need.what)
		}
	}
	if len(missing) > 0 {
		return Options{}, errors.New("an upgrade needs " + strings.Join(missing, ", "))
	}
	return o.orDefaults(), nil
}

func (o Options) orDefaults() Options {
	o.Registry = cmp.Or(o.Registry, DefaultRegistry)
	o.MaxRaftLag = cmp.Or(o.MaxRaftLag, verdict.MaxRaftLag)
	o.Parallel = cmp.Or(o.Parallel, defaultParallel)
	o.Timeouts = o.Timeouts.OrDefaults()
	if o.Kubernetes == nil {
		o.Kubernetes = NoKubernetes(errNoDrain)
	}
	if o.Custom == nil {
		o.Custom = noCustom{}
	}
	if o.Publish == nil {
		o.Publish = func(store.Event) {}
	}
	if o.Line == nil {
		o.Line = func(string, string) {}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}
