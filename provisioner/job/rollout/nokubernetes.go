package rollout

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// NoKubernetes returns a Kubernetes for an API that is not used or cannot be reached. Its calls fail with the reason. Its
// probes return errors.ErrUnsupported, so that a rollout does without them and blames no node.
func NoKubernetes(reason error) Kubernetes { return noKubernetes{reason} }

type noKubernetes struct{ err error }

func (k noKubernetes) Version(context.Context) (string, error)                   { return "", k.err }
func (k noKubernetes) Nodes(context.Context) ([]workloads.KubernetesNode, error) { return nil, k.err }
func (k noKubernetes) Attached(context.Context, string) ([]string, error)        { return nil, k.err }
func (k noKubernetes) Uncordon(context.Context, string) error                    { return k.err }

func (k noKubernetes) CheckDrains(context.Context) (all, unevictable map[string][]string, err error) {
	return nil, nil, k.err
}

func (k noKubernetes) Cordon(context.Context, string, string, string) (bool, error) {
	return false, k.err
}

func (k noKubernetes) Drain(context.Context, string, time.Duration, func(string)) error { return k.err }

func (k noKubernetes) MirrorPods(context.Context, string) (map[string]string, error) {
	return nil, k.err
}

func (noKubernetes) Workloads() workloads.API                   { return nil }
func (noKubernetes) ProbeKubelet(context.Context, string) error { return errors.ErrUnsupported }
func (noKubernetes) RunProbePod(context.Context, workloads.ProbePod) error {
	return errors.ErrUnsupported
}

func (noKubernetes) NodeStatus(context.Context, string) (workloads.NodeStatus, error) {
	return workloads.NodeStatus{}, errors.ErrUnsupported
}
