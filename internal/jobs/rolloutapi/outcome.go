package rolloutapi

import (
	"context"
	"errors"
	"time"
)

// ErrReverted is wrapped by the error of upgrade.Options.Wanted if the inventory has taken back what a node got. The error
// in the record of a node begins with it if that has ended a wait.
var ErrReverted = errors.New("the inventory took the change back before it was confirmed")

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

// PodProber is a Kubernetes that shows whether a node can do its work.
type PodProber interface {
	// RunProbePod returns nil once a new pod has started on the node, and otherwise a *ProbeError.
	RunProbePod(ctx context.Context, probe ProbePod) error
	NodeStatus(ctx context.Context, node string) (NodeStatus, error)
}

// ProbePod describes a pod that only has to start.
type ProbePod struct {
	Node, Image   string
	Timeout, Poll time.Duration
	// DryRun only asks whether the API server would admit it.
	DryRun bool
}

// ProbeError says how far a probe pod has come.
type ProbeError struct {
	Problem string
	// Message is in the words of Kubernetes. It may quote the machine config, so Error leaves it out (I9).
	Message string
}

func (e *ProbeError) Error() string { return e.Problem }

// NodeStatus is what Kubernetes knows about the work of a node.
type NodeStatus struct {
	BootID string
	// NotReady is the message of its Ready condition, unless that is true. It may quote the machine config.
	NotReady string
	// Pressure has the pressure conditions that are true, such as DiskPressure.
	Pressure []string
	// Evicted has the pods that its kubelet has evicted or rejected, as "namespace/name (reason)".
	Evicted []string
	// LeaseRenewed is by the node's clock.
	LeaseRenewed time.Time
}

func (absent) SandboxImage(context.Context, string) (string, error) { return "", errors.ErrUnsupported }
func (absent) FailureCauses(context.Context, string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
func (absent) Redact(context.Context, string, string) (string, error) {
	return "", errors.ErrUnsupported
}
func (absent) RunProbePod(context.Context, ProbePod) error { return errors.ErrUnsupported }
func (absent) NodeStatus(context.Context, string) (NodeStatus, error) {
	return NodeStatus{}, errors.ErrUnsupported
}
