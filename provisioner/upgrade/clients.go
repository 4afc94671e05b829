package upgrade

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/safety/guard"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos is the Talos API of all nodes. Each call opens its own connection, straight to the node. talos.Admin
// implements it. A caller that confirms machines needs another Admin for each host. The errors are those of
// package talos.
type Talos interface {
	EtcdAPI
	// Inspect returns what a node reports about itself. Its Err says why something is missing.
	Inspect(ctx context.Context, host string) talos.Running
	Details(ctx context.Context, host string) (talos.Details, error)
	ForfeitLeadership(ctx context.Context, host string) error
	Health(ctx context.Context, host string, request talos.HealthRequest, progress func(string)) error

	// Pull may return ErrNotSupported. That is no failure, because the node then pulls the image when it upgrades.
	Pull(ctx context.Context, host, image string, progress func(string)) error
	// Upgrade passes on the lines, and calls the check of the request, in the goroutine of the caller.
	Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error
	Reboot(ctx context.Context, host string, mode talos.RebootMode) error
}

// Kubernetes is the Kubernetes API of the cluster.
type Kubernetes interface {
	// Version returns the version of the API server, such as v1.36.3.
	Version(ctx context.Context) (string, error)
	// Nodes returns all Node objects.
	Nodes(ctx context.Context) ([]KubernetesNode, error)
	// Budgets returns the pods of each node that cannot be evicted now, with the reason: a PodDisruptionBudget
	// forbids it, or the pod has no controller.
	Budgets(ctx context.Context) (map[string][]string, error)
	// Cordon makes a node unschedulable, and marks the cordon as ours with the run and the reason. If somebody
	// else cordoned the node, it changes nothing and returns false. A second call only changes run and reason.
	Cordon(ctx context.Context, node, run, reason string) (ours bool, err error)
	// Drain evicts the pods of a node, as the budgets allow.
	Drain(ctx context.Context, node string, timeout time.Duration, progress func(string)) error
	// Attached returns the volumes that a drained node still has to detach. It returns ErrVolumesHidden if the
	// kubeconfig does not allow us to see them.
	Attached(ctx context.Context, node string) ([]string, error)
	// Uncordon removes our mark and the cordon. It changes nothing on a node without our mark.
	Uncordon(ctx context.Context, node string) error
}

// DrainChecker is a Kubernetes that can tell disruption budgets from what a drain can never overcome.
type DrainChecker interface {
	// CheckDrains returns what Budgets returns, and those of the pods for which a drain is refused.
	CheckDrains(ctx context.Context) (all, unevictable map[string][]string, err error)
}

// CheckDrains asks any Kubernetes like a DrainChecker.
func CheckDrains(ctx context.Context, k Kubernetes) (all, unevictable map[string][]string, err error) {
	if checker, ok := k.(DrainChecker); ok {
		return checker.CheckDrains(ctx)
	}
	all, err = k.Budgets(ctx)
	return all, nil, err
}

// ErrVolumesHidden is returned if the user of the kubeconfig may drain nodes, but not see their volumes.
var ErrVolumesHidden = guard.ErrVolumesHidden

// KubernetesNode is a Node object: its Name, Addresses, Labels and Taints, the version of its Kubelet, and whether it is Ready,
// Unschedulable, and cordoned by this program (Ours).
type KubernetesNode = guard.KubernetesNode

// BMC helps with a machine that did not come back after a reboot.
type BMC interface {
	// PowerState returns a state such as "On" or "Off".
	PowerState(ctx context.Context, node string) (string, error)
	// PowerCycle switches the machine off and on again.
	PowerCycle(ctx context.Context, node string) error
}

// ErrLocked is returned by a Locker if another controller upgrades the cluster.
var ErrLocked = guard.ErrLocked

// Locker prevents two upgrades of one cluster. A lock ends with the process that holds it, or soon after, also
// if the process is killed.
type Locker interface {
	// Lock returns a function that releases the lock, or an ErrLocked that names the holder.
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
}
