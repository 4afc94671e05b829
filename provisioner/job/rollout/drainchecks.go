package rollout

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// drainChecks has the pods that cannot be evicted, by Node. A run surveys its cluster several times in each turn. It reads
// all pods only once, and later those of the nodes that are held for their pods or go next.
type drainChecks struct {
	api workloads.API

	mu sync.Mutex
	// unevictable is nil until all pods were read.
	unevictable map[string][]string
}

// newDrainChecks returns nil if the workloads cannot be read.
func newDrainChecks(k Kubernetes) *drainChecks {
	if api := k.Workloads(); api != nil {
		return &drainChecks{api: api}
	}
	return nil
}

// read is CheckDrains. Only its first result has the budgets, which are notes for people.
func (d *drainChecks) read(ctx context.Context, k Kubernetes) (all, unevictable map[string][]string, err error) {
	if d == nil {
		return k.CheckDrains(ctx)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unevictable == nil {
		all, unevictable, err = k.CheckDrains(ctx)
		if err == nil {
			d.unevictable = map[string][]string{}
			maps.Copy(d.unevictable, unevictable)
		}
		return all, unevictable, err
	}
	for node := range d.unevictable {
		pods, err := d.api.FindUnevictable(ctx, node)
		if err != nil {
			return nil, nil, err
		}
		d.unevictable[node] = pods
	}
	maps.DeleteFunc(d.unevictable, func(_ string, pods []string) bool { return len(pods) == 0 })
	return nil, maps.Clone(d.unevictable), nil
}

// noteNewPods reports whether the node of a task has got a pod that cannot be evicted.
func (d *drainChecks) noteNewPods(ctx context.Context, t Task) bool {
	node := t.Record.KubernetesName
	if d == nil || node == "" || t.Record.Disruption != DisruptionReboot {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unevictable == nil || len(d.unevictable[node]) > 0 {
		return false
	}
	pods, _ := d.api.FindUnevictable(ctx, node) // the drain would refuse them too
	if len(pods) > 0 {
		d.unevictable[node] = pods
	}
	return len(pods) > 0
}

// planNext is a plan in which the nodes that go next can be drained.
func (e *rollout) planNext(ctx context.Context) (Plan, error) {
	for attempt := 0; ; attempt++ {
		plan, err := e.plan(ctx, "")
		if err != nil || attempt >= len(plan.Nodes) {
			return plan, err
		}
		isOutdated := slices.ContainsFunc(e.choose(plan), func(t Task) bool { return e.drains.noteNewPods(ctx, t) })
		if !isOutdated {
			return plan, nil
		}
	}
}
