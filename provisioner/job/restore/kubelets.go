package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// parallelCalls bounds the connections to the nodes of a large cluster.
const parallelCalls = 32

// callEach returns the result of a call for each node, in their order.
func callEach[T any](nodes []inventory.Node, call func(inventory.Node) T) []T {
	var group errgroup.Group
	group.SetLimit(parallelCalls)
	results := make([]T, len(nodes))
	for i, n := range nodes {
		group.Go(func() error {
			results[i] = call(n)
			return nil
		})
	}
	_ = group.Wait() // none fails
	return results
}

// runningWorkers returns those that the plan has seen with a config.
func (r *Restore) runningWorkers() []inventory.Node {
	return slices.DeleteFunc(r.cluster.Members(), func(n inventory.Node) bool {
		m := r.cluster.Machine(n)
		return m == nil || m.Role != observation.Worker || m.System != observation.Configured
	})
}

// restartKubelets makes the workers list their pods again. Talos recovers etcd without a revision bump, so a kubelet that has
// kept running watches from a revision in the future. Its Node is Ready, but it starts no new pod and ends no evicted one, which
// also blocks a drain. A worker that fails does not keep the restore unfinished.
func (r *Restore) restartKubelets(ctx context.Context) error {
	workers := r.runningWorkers()
	failures := callEach(workers, func(n inventory.Node) error { return r.restartKubelet(ctx, n) })
	r.staleKubelets = map[string]bool{}
	for i, n := range workers {
		if failures[i] == nil || ctx.Err() != nil {
			continue
		}
		r.staleKubelets[n.Name] = true
		command := wording.Command("talosctl", "--endpoints", n.IP, "--nodes", n.IP, "service", "kubelet", "restart")
		if err := r.tell(lifecycle.Verifying, fmt.Sprintf("NOT DONE: restart the kubelet of %s: %v; it sees no change of its pods until you run `%s`", n.Name, failures[i], command)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (r *Restore) restartKubelet(ctx context.Context, n inventory.Node) error {
	known, err := machines.At(r.cluster.State, n)
	if err != nil {
		return err
	}
	if known.Hold != nil {
		return errors.New("it is on hold")
	}
	client := r.cluster.Talos(n)
	wasUp := client.Inspect(ctx, n.IP).KubeletUp
	if err := client.RestartKubelet(ctx, n.IP); err != nil || !wasUp {
		return err
	}
	return r.cluster.Await(ctx, r.VerifyTimeout, func(ctx context.Context) (waits string, _ error) {
		seen := client.Inspect(ctx, n.IP)
		if seen.KubeletUp {
			return "", nil
		}
		return "it is not healthy", seen.Err
	})
}

// runningNodes returns the names of the Nodes whose kubelet can end a pod. The snapshot may have others, and calls them Ready.
func (r *Restore) runningNodes(ctx context.Context) map[string]bool {
	running := map[string]bool{}
	for _, name := range callEach(r.cluster.Members(), func(n inventory.Node) string {
		if seen := r.cluster.Talos(n).Inspect(ctx, n.IP); seen.KubeletUp && !r.staleKubelets[n.Name] {
			return cmp.Or(seen.Kubernetes.Name, seen.Hostname)
		}
		return ""
	}) {
		running[name] = name != ""
	}
	return running
}
