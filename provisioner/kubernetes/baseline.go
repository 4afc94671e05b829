package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Workloads returns the calls with which a rollout keeps the applications of a node available.
func (u Upgrader) Workloads() workloads.API { return workloadClient{u} }

// workloadClient implements workloads.API.
type workloadClient struct{ Upgrader }

func (u workloadClient) Evict(ctx context.Context, node string, o workloads.Drain) error {
	timeout := o.Clock.Timeout()
	d := &drain{
		cluster: u.Cluster, node: node, DrainOptions: u.drainOptions(timeout, o.Progress), takesLastPod: o.Regardless,
		clock: o.Clock, startTimeout: o.StartTimeout, jobTimeout: drainsPerJob * timeout,
	}

	limited, stop := o.Clock.Limit(ctx)
	defer stop()

	return d.run(ctx, limited)
}

func (u workloadClient) FindUnevictable(ctx context.Context, node string) ([]string, error) {
	s, err := u.Cluster.snapshotWithBudgets(ctx, node)
	if err != nil {
		return nil, err
	}
	refused := s.findRefusals(ctx, slices.DeleteFunc(s.leaving(), operators.IsGitLabJob), u.Options)
	texts := make([]string, 0, len(refused))
	for _, pod := range refused {
		texts = append(texts, pod.String())
	}
	return texts, nil
}

func (u workloadClient) Record(ctx context.Context, node string, keepsPods bool) (workloads.Baseline, error) {
	before, err := u.Cluster.recordBaseline(ctx, node, keepsPods)
	return before, markForbidden(err)
}

func (c *Cluster) recordBaseline(ctx context.Context, node string, keepsPods bool) (workloads.Baseline, error) {
	local, err := c.listPodsOn(ctx, node)
	if err != nil {
		return workloads.Baseline{}, err
	}
	before := workloads.Baseline{Node: node, Taken: c.readClock(ctx), KeepsPods: keepsPods}
	// A pod in a crash loop may be Ready just now. One that has only just started is healthy as far as anyone knows.
	wasReady := func(pod *corev1.Pod) bool {
		return ready(pod) && (!hasRestarted(pod) || availability{now: before.Taken}.isAvailable(pod))
	}
	for i := range local {
		if pod := &local[i]; lifeOf(pod) != operators.Ends && wasReady(pod) {
			addToBaseline(&before, pod)
		}
	}
	kinds := newResources(c)
	for i := range before.Workloads {
		count := &before.Workloads[i]
		w := workloadFromRef(count.Ref)
		if keepsPods || w.isKind("DaemonSet") {
			continue
		}
		now, err := c.replicasOf(ctx, w, kinds)
		if err != nil {
			return workloads.Baseline{}, fmt.Errorf("%s: %w", w, err)
		}
		count.Ready = now.count(wasReady)
		count.Desired = now.desired
		count.Generation = now.owner.GetGeneration()
	}
	return before, nil
}

func addToBaseline(before *workloads.Baseline, pod *corev1.Pod) {
	if id := containerIDOf(pod); id != "" {
		before.Containers = append(before.Containers, id)
	}
	ref := workloadOf(pod).ref()
	if i := slices.IndexFunc(before.Workloads, func(c workloads.Count) bool { return c.Ref == ref }); i >= 0 {
		before.Workloads[i].OnNode++
		return
	}
	before.Workloads = append(before.Workloads, workloads.Count{Ref: ref, OnNode: 1, MayEnd: lifeOf(pod) == operators.MayEnd})
}

func hasRestarted(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.RestartCount > 0 })
}

// readClock returns the API server's time, or our own if a proxy hides that.
func (c *Cluster) readClock(ctx context.Context) time.Time {
	now, err := c.ServerTime(ctx)
	if err != nil {
		return time.Now().UTC().Truncate(time.Second)
	}
	return now
}
