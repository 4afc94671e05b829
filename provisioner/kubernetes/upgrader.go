package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Upgrader is a Cluster as package rollout uses it.
type Upgrader struct {
	Cluster *Cluster
	// Options say how nodes are drained. The upgrade sets Timeout and Progress.
	Options DrainOptions
	// Lease says how the cluster is locked. The upgrade sets Holder.
	Lease LockOptions
}

// Version implements rollout.Kubernetes.
func (u Upgrader) Version(ctx context.Context) (string, error) { return u.Cluster.ServerVersion(ctx) }

// Nodes implements rollout.Kubernetes.
func (u Upgrader) Nodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	return u.Cluster.Nodes(ctx)
}

// CheckDrains implements rollout.Kubernetes.
func (u Upgrader) CheckDrains(ctx context.Context) (all, unevictable map[string][]string, err error) {
	blockers, err := u.Cluster.DrainChecks(ctx, u.Options)
	all, unevictable = map[string][]string{}, map[string][]string{}
	for node, pods := range blockers {
		for _, pod := range pods {
			all[node] = append(all[node], pod.String())
			if pod.Never && pod.Budget == "" {
				unevictable[node] = append(unevictable[node], pod.String())
			}
		}
	}
	return all, unevictable, err
}

// Cordon implements rollout.Kubernetes.
func (u Upgrader) Cordon(ctx context.Context, node, run, reason string) (bool, error) {
	return u.Cluster.Cordon(ctx, node, run, reason)
}

// Uncordon implements rollout.Kubernetes.
func (u Upgrader) Uncordon(ctx context.Context, node string) error {
	return u.Cluster.Uncordon(ctx, node)
}

// DeleteNode deletes the Node object of a node that is removed.
func (u Upgrader) DeleteNode(ctx context.Context, node string) error {
	return u.Cluster.DeleteNode(ctx, node)
}

// ProbeKubelet returns an error unless the API server can call the kubelet of a node, as it does for `kubectl logs`.
func (u Upgrader) ProbeKubelet(ctx context.Context, node string) error {
	c := u.Cluster
	if err := c.requests.Get().AbsPath("/api/v1/nodes", node, "proxy/healthz").MaxRetries(0).Do(ctx).Error(); err != nil {
		return c.publicFailure(ctx, "call the kubelet of "+node, err)
	}
	return nil
}

// Drain implements rollout.Kubernetes.
func (u Upgrader) Drain(ctx context.Context, node string, timeout time.Duration, progress func(string)) error {
	return u.Cluster.Drain(ctx, node, u.drainOptions(timeout, progress))
}

func (u Upgrader) drainOptions(timeout time.Duration, progress func(string)) DrainOptions {
	o := u.Options
	o.Timeout = max(timeout, time.Nanosecond) // zero would mean the default
	o.Progress = progress
	return o
}

// Attached implements rollout.Kubernetes.
func (u Upgrader) Attached(ctx context.Context, node string) ([]string, error) {
	volumes, err := u.Cluster.Attached(ctx, node)
	if errors.Is(err, ErrForbidden) {
		err = fmt.Errorf("%w: %w", workloads.ErrVolumesHidden, err)
	}
	return volumes, err
}

// Lock takes the Lease of the cluster. It also excludes controllers that use another state.
func (u Upgrader) Lock(ctx context.Context, _, holder string) (func(context.Context) error, error) {
	o := u.Lease
	o.Holder = holder
	lock, err := u.Cluster.Lock(ctx, o)
	var locked *LockedError
	if errors.As(err, &locked) {
		return nil, fmt.Errorf("%w: %w", workloads.ErrLocked, err)
	}
	if err != nil {
		return nil, err
	}
	return lock.Release, nil
}
