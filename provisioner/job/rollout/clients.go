package rollout

import (
	"context"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos is the Talos API of all nodes. Each call goes straight to the node. The errors are those
// of package talos.
type Talos interface {
	verdict.EtcdAPI
	// Inspect returns what a node reports about itself. Its Err says why something is missing.
	Inspect(ctx context.Context, host string) talos.Running
	// Locate looks for a node that may have left its last address. It returns where the node has proven its identity, or "".
	// Options.Members has it there from then on.
	Locate(ctx context.Context, node, last string) string
	Details(ctx context.Context, host string) (talos.Details, error)
	ForfeitLeadership(ctx context.Context, host string) error
	Health(ctx context.Context, host string, request talos.HealthRequest, progress func(string)) error

	// Pull may return ErrNotSupported. That is no failure, because the node then pulls the image when it upgrades.
	Pull(ctx context.Context, host, image string, progress func(string)) error
	// Upgrade passes on the lines, and calls the check of the request, in the goroutine of the caller.
	Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error
	// AwaitUpgradeFailure tells why an upgrade of the legacy API has failed.
	AwaitUpgradeFailure(ctx context.Context, host string) ([]string, error)
	Reboot(ctx context.Context, host string, mode talos.RebootMode) error
	EtcdDefragment(ctx context.Context, host string) error
	EtcdDisarm(ctx context.Context, host string) error

	// BootConfig returns the config that the node stores for its next boot.
	BootConfig(ctx context.Context, host string) (machineconfig.Config, error)
	// WantedConfig returns the node in the inventory, and its config there. That is empty if it is unknown.
	WantedConfig(host string) (inventory.Node, machineconfig.Config)
	// InventoryFolder returns the name of the folder in which the paths of findings begin.
	InventoryFolder() string
	// Effects returns what a node has made of its config.
	Effects(ctx context.Context, host string) (talos.Effects, error)
	// Components tells which images of Kubernetes a node runs.
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	// Manifests lists the objects of a control plane's manifests.
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
	HoldsVIP(ctx context.Context, host string) (bool, error)

	// SandboxImage returns the image that a node needs for every pod.
	SandboxImage(ctx context.Context, host string) (string, error)
	// ProbeRegistries and ProbeResolver make a node use its registries and its resolver.
	ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error)
	ProbeResolver(ctx context.Context, host string, timeout time.Duration) error

	// FailureCauses and Redact hide the values of the config that is active at the time of the call, so they must be
	// called before a rollback (I9).
	FailureCauses(ctx context.Context, host string) ([]string, error)
	Redact(ctx context.Context, host, message string) (string, error)
}

// Kubernetes is the Kubernetes API of the cluster.
type Kubernetes interface {
	// Version returns the version of the API server, such as v1.36.3.
	Version(ctx context.Context) (string, error)
	// Nodes returns all Node objects.
	Nodes(ctx context.Context) ([]workloads.KubernetesNode, error)
	// CheckDrains returns the pods of each node that cannot be evicted now, with the reason: a PodDisruptionBudget
	// forbids it, or the pod has no controller. unevictable has those of them for which a drain is refused.
	CheckDrains(ctx context.Context) (all, unevictable map[string][]string, err error)
	// Cordon makes a node unschedulable, and marks the cordon as ours with the run and the reason. If somebody
	// else cordoned the node, it changes nothing and returns false. A second call only changes run and reason.
	Cordon(ctx context.Context, node, run, reason string) (ours bool, err error)
	// Drain evicts the pods of a node, as the budgets allow.
	Drain(ctx context.Context, node string, timeout time.Duration, progress func(string)) error
	// Attached returns the volumes that a drained node still has to detach. It returns workloads.ErrVolumesHidden if the
	// kubeconfig does not allow us to see them.
	Attached(ctx context.Context, node string) ([]string, error)
	// Uncordon removes our mark and the cordon. It changes nothing on a node without our mark.
	Uncordon(ctx context.Context, node string) error
	// Workloads returns nil if the workloads cannot be read.
	Workloads() workloads.API

	// ProbeKubelet makes the API server call a kubelet, as it does for `kubectl logs`.
	ProbeKubelet(ctx context.Context, node string) error
	// RunProbePod returns a *workloads.ProbeError unless a new pod starts on the node. For one that does, it joins
	// workloads.ErrProbeUnreachable, a workloads.LookupError and workloads.ProbePathErrors, as far as they apply.
	RunProbePod(ctx context.Context, probe workloads.ProbePod) error
	NodeStatus(ctx context.Context, node string) (workloads.NodeStatus, error)
	// MirrorPods says why each mirror pod of a node is not ready, by the "namespace/name" of its static pod.
	MirrorPods(ctx context.Context, node string) (map[string]string, error)
}

// BMC helps with a machine that did not come back after a reboot.
type BMC interface {
	// PowerState returns a state such as "On" or "Off".
	PowerState(ctx context.Context, node string) (string, error)
	// PowerCycle switches the machine off and on again.
	PowerCycle(ctx context.Context, node string) error
	// Examine tells what the machine is doing.
	Examine(ctx context.Context, node string, q bmcreport.Query) (bmcreport.Reading, error)
	// CanBootOver reports whether the node could be recovered from the network.
	CanBootOver(node string) bool
}

// Locker prevents two upgrades of one cluster. A lock ends with the process that holds it, or soon after, also
// if the process is killed.
type Locker interface {
	// Lock returns a function that releases the lock, or a workloads.ErrLocked that names the holder.
	Lock(ctx context.Context, cluster, holder string) (release func(context.Context) error, err error)
}

// Store keeps what must survive the death of the controller. A write is durable when its method returns.
type Store interface {
	Locker
	// Run returns the newest run of the cluster, or false if there is none.
	Run(ctx context.Context, cluster string) (Run, bool, error)
	// SaveRun writes a run.
	SaveRun(ctx context.Context, run Run) error
	// Records returns the nodes of a run.
	Records(ctx context.Context, cluster, run string) ([]Record, error)
	// Record writes the record of a node together with its event. Either both are written, or neither.
	Record(ctx context.Context, record Record, event store.Event) error
	// Tell writes an event alone.
	Tell(ctx context.Context, event store.Event) error
	// ReplaceRecords writes records without an event.
	ReplaceRecords(ctx context.Context, records []Record) error
	// IsReinstalled reports whether a node was installed anew after its record was written.
	IsReinstalled(ctx context.Context, record Record) (bool, error)

	// InstallOrders returns the last order to install for each host. Unlike a Record, an order outlasts its run.
	InstallOrders(ctx context.Context) (map[string]record.InstallOrder, error)
	NoteInstallOrder(ctx context.Context, order record.InstallOrder) error
	// FindBoot returns the last boot of a node. It outlasts a run, and follows the machine.
	FindBoot(ctx context.Context, node string) (record.LastBoot, error)
	NoteBoot(ctx context.Context, node string, boot record.LastBoot) error
}
