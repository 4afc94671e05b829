package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// kubernetesAPI is the Kubernetes API of a cluster, for package upgrade.
type kubernetesAPI struct {
	*kubernetes.Cluster
	drain kubernetes.DrainOptions // without Timeout and Progress
	lease kubernetes.LockOptions  // without Holder
}

var (
	_ upgrade.Kubernetes = kubernetesAPI{}
	_ upgrade.Locker     = kubernetesAPI{}
)

func (k kubernetesAPI) Version(ctx context.Context) (string, error) { return k.ServerVersion(ctx) }

func (k kubernetesAPI) Nodes(ctx context.Context) ([]upgrade.KubernetesNode, error) {
	nodes, err := k.Cluster.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	found := make([]upgrade.KubernetesNode, 0, len(nodes))
	for _, n := range nodes {
		found = append(found, upgrade.KubernetesNode{
			Name: n.Name, Addresses: n.Addresses, Kubelet: n.Kubelet, Ready: n.Ready, Unschedulable: n.Unschedulable, Ours: n.Ours,
		})
	}
	return found, nil
}

func (k kubernetesAPI) Budgets(ctx context.Context) (map[string][]string, error) {
	all, _, err := k.CheckDrains(ctx)
	return all, err
}

func (k kubernetesAPI) CheckDrains(ctx context.Context) (all, unevictable map[string][]string, err error) {
	blockers, err := k.DrainChecks(ctx, k.drain)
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

func (k kubernetesAPI) Drain(ctx context.Context, node string, timeout time.Duration, progress func(string)) error {
	o := k.drain
	// Zero would mean the default timeout.
	o.Timeout, o.Progress = max(timeout, time.Nanosecond), progress
	return k.Cluster.Drain(ctx, node, o)
}

func (k kubernetesAPI) Attached(ctx context.Context, node string) ([]string, error) {
	volumes, err := k.Cluster.Attached(ctx, node)
	if errors.Is(err, kubernetes.ErrForbidden) {
		err = fmt.Errorf("%w: %w", upgrade.ErrVolumesHidden, err)
	}
	return volumes, err
}

// Lock takes the Lease of the cluster. It also excludes controllers that use another state.
func (k kubernetesAPI) Lock(ctx context.Context, _, holder string) (func(context.Context) error, error) {
	o := k.lease
	o.Holder = holder
	lock, err := k.Cluster.Lock(ctx, o)
	var locked *kubernetes.LockedError
	if errors.As(err, &locked) {
		return nil, fmt.Errorf("%w: %w", upgrade.ErrLocked, err)
	}
	if err != nil {
		return nil, err
	}
	return lock.Release, nil
}
