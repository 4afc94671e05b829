package rolloutapi

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/cluster/podprobe"
	"github.com/talos-provision/provision/internal/safety/bmcreport"
)

// ErrReverted is wrapped by the error of upgrade.Options.Wanted if the inventory has taken back what a node got. The error
// in the record of a node begins with it if that has ended a wait.
var ErrReverted = errors.New("the inventory took the change back before it was confirmed")

// ComponentMTU is the component of the task that sets an MTU back before it leaves the machine config.
const ComponentMTU = "MTU"

// SandboxReader is a Talos that tells which image a node needs for every pod.
type SandboxReader interface {
	SandboxImage(ctx context.Context, host string) (string, error)
}

// CauseReader is a Talos that helps to explain a failure. Both methods redact the values of the config that is active at the
// time of the call, so they must be called before a rollback (I9).
type CauseReader interface {
	FailureCauses(ctx context.Context, host string) ([]string, error)
	Redact(ctx context.Context, host, message string) (string, error)
}

// UpgradeFollower is a Talos that can tell why an upgrade of the legacy API has failed.
type UpgradeFollower interface {
	AwaitUpgradeFailure(ctx context.Context, host string) ([]string, error)
}

// MachineExaminer is a BMC that can tell what the machine of a node is doing.
type MachineExaminer interface {
	Examine(ctx context.Context, node string, q bmcreport.Query) (bmcreport.Reading, error)
}

// PodProber is a Kubernetes that shows whether a node can do its work.
type PodProber interface {
	// RunProbePod returns a *podprobe.Error unless a new pod starts on the node. For one that does, it joins
	// podprobe.ErrUnreachable, a podprobe.LookupError and podprobe.PathErrors, as far as they apply.
	RunProbePod(ctx context.Context, probe podprobe.Pod) error
	NodeStatus(ctx context.Context, node string) (podprobe.NodeStatus, error)
}

func (absent) SandboxImage(context.Context, string) (string, error) { return "", errors.ErrUnsupported }
func (absent) FailureCauses(context.Context, string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
func (absent) AwaitUpgradeFailure(context.Context, string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
func (absent) Redact(context.Context, string, string) (string, error) {
	return "", errors.ErrUnsupported
}
func (absent) RunProbePod(context.Context, podprobe.Pod) error { return errors.ErrUnsupported }
func (absent) NodeStatus(context.Context, string) (podprobe.NodeStatus, error) {
	return podprobe.NodeStatus{}, errors.ErrUnsupported
}
