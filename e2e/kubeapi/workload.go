package kubeapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Workload is a number of identical pods with a budget.
type Workload struct {
	// Namespace is "default" if it is empty.
	Namespace, Name string
	Replicas        int
	// MinAvailable is the value of its budget.
	MinAvailable int
	// Nodes are the nodes that it may run on. If it is empty, it may run on all.
	Nodes []string
	// Token is as in Pod.
	Token bool
}

// AddWorkload creates a workload and keeps it running until Stop. It replaces the controllers of
// ReplicaSets and budgets, and the scheduler. Pods on nodes that are not ready count as healthy, as
// they do for some minutes in a real cluster.
func (a *API) AddWorkload(ctx context.Context, w Workload) error {
	w.Namespace = cmp.Or(w.Namespace, metav1.NamespaceDefault)
	budget := Budget{Namespace: w.Namespace, Name: w.Name, Match: w.labels(), MinAvailable: w.MinAvailable, Expected: int32(w.Replicas), Desired: int32(w.MinAvailable)} //nolint:gosec // a few
	if err := a.AddBudget(ctx, budget); err != nil {
		return err
	}
	if err := a.keep(ctx, w, budget, 0); err != nil {
		return err
	}
	a.kubelet.running.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for round := 1; ; round++ {
			select {
			case <-a.stopping.Done():
				return
			case <-tick.C:
				// The next round repeats what failed, as controllers do.
				_ = a.keep(a.stopping, w, budget, round)
			}
		}
	})
	return nil
}

func (w Workload) labels() map[string]string { return map[string]string{"app": w.Name} }

// Running counts the healthy pods of a workload by node.
func (a *API) Running(ctx context.Context, w Workload) (map[string]int, error) {
	w.Namespace = cmp.Or(w.Namespace, metav1.NamespaceDefault)
	pods, err := a.Client.CoreV1().Pods(w.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.SelectorFromSet(w.labels()).String()})
	if err != nil {
		return nil, fmt.Errorf("list the pods of %s/%s: %w", w.Namespace, w.Name, err)
	}
	found := map[string]int{}
	for i := range pods.Items {
		if pods.Items[i].DeletionTimestamp == nil {
			found[pods.Items[i].Spec.NodeName]++
		}
	}
	return found, nil
}

// keep creates missing pods where there is room, and updates the budget.
func (a *API) keep(ctx context.Context, w Workload, budget Budget, round int) error {
	running, err := a.Running(ctx, w)
	if err != nil {
		return err
	}
	nodes, err := a.schedulable(ctx, w.Nodes)
	if err != nil {
		return err
	}
	healthy := 0
	for _, n := range running {
		healthy += n
	}
	for ; healthy < w.Replicas && len(nodes) > 0; healthy++ {
		node := slices.MinFunc(nodes, func(x, y string) int { return cmp.Compare(running[x], running[y]) })
		pod := Pod{
			Namespace: w.Namespace, Name: fmt.Sprintf("%s-%d-%d", w.Name, round, healthy), Node: node,
			Labels: w.labels(), Owner: "ReplicaSet", OwnerName: w.Name, Token: w.Token,
		}
		if err := a.AddPod(ctx, pod); err != nil {
			return err
		}
		running[node]++
	}
	return a.tell(ctx, budget, int32(healthy)) //nolint:gosec // a few
}

// tell updates the status of a budget if it has changed. If the API server has counted an eviction
// meanwhile, this is a conflict, and the eviction wins.
func (a *API) tell(ctx context.Context, b Budget, healthy int32) error {
	budgets := a.Client.PolicyV1().PodDisruptionBudgets(b.Namespace)
	budget, err := budgets.Get(ctx, b.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	allowed := max(healthy-b.Desired, 0)
	if budget.Status.CurrentHealthy == healthy && budget.Status.DisruptionsAllowed == allowed {
		return nil
	}
	if a.isEvicting(ctx, b.Namespace, budget.Status.DisruptedPods) {
		return nil
	}
	// The pods were counted before this version was read. Pods that were evicted since then must
	// not be counted twice.
	if running, err := a.Running(ctx, Workload{Namespace: b.Namespace, Name: b.Name}); err != nil || sum(running) != healthy {
		return err
	}
	budget.Status.ObservedGeneration, budget.Status.DisruptedPods = budget.Generation, nil
	budget.Status.ExpectedPods, budget.Status.DesiredHealthy = b.Expected, b.Desired
	budget.Status.CurrentHealthy, budget.Status.DisruptionsAllowed = healthy, allowed
	if _, err := budgets.UpdateStatus(ctx, budget, metav1.UpdateOptions{}); err != nil && !apierrors.IsConflict(err) {
		return err
	}
	return nil
}

// isEvicting reports whether the API server has granted an eviction, and has not deleted its pod yet. The disruption controller
// does not count such a pod for two minutes (countHealthyPods in pkg/controller/disruption/disruption.go of Kubernetes).
func (a *API) isEvicting(ctx context.Context, namespace string, disrupted map[string]metav1.Time) bool {
	for name, granted := range disrupted {
		pod, err := a.Client.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
		if err == nil && pod.DeletionTimestamp == nil && time.Since(granted.Time) < 2*time.Minute {
			return true
		}
	}
	return false
}

func sum(running map[string]int) (total int32) {
	for _, n := range running {
		total += int32(n) //nolint:gosec // a few
	}
	return total
}

// schedulable returns the nodes that accept pods, from the given ones or from all.
func (a *API) schedulable(ctx context.Context, of []string) ([]string, error) {
	nodes, err := a.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	var found []string
	for i := range nodes.Items {
		ready := slices.ContainsFunc(nodes.Items[i].Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		})
		name := nodes.Items[i].Name
		if ready && !nodes.Items[i].Spec.Unschedulable && (len(of) == 0 || slices.Contains(of, name)) {
			found = append(found, name)
		}
	}
	return found, nil
}
