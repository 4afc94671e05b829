package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// Blocker is a pod that prevents the drain of its node.
type Blocker struct {
	// Pod is the pod as namespace/name.
	Pod  string
	Node string
	// Budget is the PodDisruptionBudget that forbids the eviction, as namespace/name, or "".
	Budget string
	// Why is the reason for people.
	Why string
	// Never means that healthier pods do not help: a person or an operator must change something.
	Never bool
}

// String returns the pod and the reason.
func (b Blocker) String() string { return fmt.Sprintf("%s (%s)", b.Pod, b.Why) }

// DrainChecks returns the pods of each node that Drain with the same options could not evict now. It
// changes nothing, and needs no more requests than for one node.
func (c *Cluster) DrainChecks(ctx context.Context, o DrainOptions) (map[string][]Blocker, error) {
	question := c.question(fmt.Sprintf("drains with %+v", o))
	return memo.Ask(ctx, c.endpoint, question, func() (map[string][]Blocker, error) { return c.checkDrains(ctx, o) })
}

func (c *Cluster) checkDrains(ctx context.Context, o DrainOptions) (map[string][]Blocker, error) {
	s, err := c.snapshotWithBudgets(ctx, "")
	if err != nil {
		return nil, err
	}
	found := map[string][]Blocker{}
	for i := range s.pods {
		pod := &s.pods[i]
		if pod.Spec.NodeName == "" || s.stays(pod) || operators.IsGitLabJob(pod) { // a drain waits for such a job
			continue
		}
		if pod.Labels[labelName] == probeName { // it ends by itself, a moment after the job that has started it
			continue
		}
		if blocker, blocked := s.blocker(ctx, pod, o); blocked {
			found[blocker.Node] = append(found[blocker.Node], blocker)
		}
	}
	return found, nil
}

// stays reports whether a drain leaves the pod on its node.
func (s *snapshot) stays(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	return isStatic(pod) || owner != nil && isDaemonSet(owner) && !finished(pod) && s.daemonSets[pod.Namespace+"/"+owner.Name]
}

// isStatic reports whether the pod is the mirror of a static pod of the kubelet.
func isStatic(pod *corev1.Pod) bool {
	_, mirror := pod.Annotations[corev1.MirrorPodAnnotationKey]
	return mirror
}

func isDaemonSet(owner *metav1.OwnerReference) bool {
	return owner.Kind == "DaemonSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String()
}

func finished(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// blocker returns why a pod cannot be evicted. It checks in the same order as a drain.
func (s *snapshot) blocker(ctx context.Context, pod *corev1.Pod, o DrainOptions) (Blocker, bool) {
	b := Blocker{Pod: nameOf(pod), Node: pod.Spec.NodeName}
	if b.Why = s.refusal(ctx, pod, o); b.Why != "" {
		b.Never = true
		return b, true
	}
	switch {
	case pod.DeletionTimestamp != nil:
		return s.terminating(pod, b)
	case finished(pod), pod.Status.Phase == corev1.PodPending:
		return b, false // a budget only protects running pods
	}

	eviction := s.evictions.Judge(ctx, pod)
	b, blocked := s.guarded(pod, b)
	switch {
	case eviction.Never != "":
		b.Why = eviction.Never
		return b, true
	case eviction.Operator != "" && b.Never: // such a budget allows nothing until the node is cordoned
		return b, false
	}
	return b, blocked
}

// refusal returns why a drain does not begin while the pod exists, or "". The rules are those of
// `kubectl drain`. Pods that have ended or are already deleted lose nothing.
func (s *snapshot) refusal(ctx context.Context, pod *corev1.Pod, o DrainOptions) string {
	owner := metav1.GetControllerOf(pod)
	emptyDir := slices.ContainsFunc(pod.Spec.Volumes, func(volume corev1.Volume) bool { return volume.EmptyDir != nil })
	switch {
	case pod.DeletionTimestamp != nil || finished(pod):
	case owner != nil && isDaemonSet(owner) && !o.Bare:
		return "its DaemonSet " + owner.Name + " no longer exists: delete the pod"
	case operators.IsGitLabJob(pod) && !o.Bare:
		return "its CI job is still running: wait for it, cancel it, or allow evicting bare pods"
	case owner == nil && !o.Bare:
		return "it has no controller, so it would not be recreated: delete it, or allow evicting bare pods"
	case emptyDir && o.KeepEmptyDir:
		return "it has an emptyDir volume, which would be lost: delete it, or allow deleting emptyDir data"
	case o.AskOperators:
		return cmp.Or(s.evictions.Judge(ctx, pod).Never, s.findClosedBudget(pod))
	}
	return ""
}

// findClosedBudget describes budgets that no operator owns, and that will never let the pod go. One budget of a StatefulSet
// may still open, when a database moves its primary.
func (s *snapshot) findClosedBudget(pod *corev1.Pod) string {
	budgets := s.budgetsOf(pod)
	hasOwner := func(b *policyv1.PodDisruptionBudget) bool { return len(b.OwnerReferences) > 0 }
	if slices.ContainsFunc(budgets, hasOwner) || !ready(pod) {
		return ""
	}

	b, blocked := s.guarded(pod, Blocker{})
	w := workloadOf(pod)
	switch {
	case !blocked, !b.Never:
		return ""
	case len(budgets) > 1:
		return b.Why + ": keep only one of them"
	case !w.isKind("Deployment"):
		return ""
	}

	remedy := "let the budget allow one disruption"
	if least := budgets[0].Spec.MinAvailable; least != nil && least.Type == intstr.Int {
		remedy = "add a replica, or " + remedy
	}

	return fmt.Sprintf("PodDisruptionBudget %s needs every pod of the %s: %s", b.Budget, w.ref(), remedy)
}

// terminating checks a deleted pod. A drain waits for it. It only is a blocker if it should have ended
// already, or if finalizers keep it.
func (s *snapshot) terminating(pod *corev1.Pod, b Blocker) (Blocker, bool) {
	late := s.now.Sub(pod.DeletionTimestamp.Time)
	switch {
	case len(pod.Finalizers) > 0:
		b.Why = describeTermination(pod) + " and is waiting for the finalizers " + strings.Join(pod.Finalizers, ", ")
	case late > 0:
		b.Why = fmt.Sprintf("%s and should have exited %v ago: check the kubelet on %s",
			describeTermination(pod), late.Round(time.Second), b.Node)
	default:
		return b, false
	}
	return b, true
}

// describeTermination says since when a deleted pod is terminating. Its timestamp is the end of its grace period.
func describeTermination(pod *corev1.Pod) string {
	deleted := pod.DeletionTimestamp.Add(-readGracePeriod(pod))

	return "it has been terminating since " + deleted.UTC().Format(time.DateTime+" MST")
}

// readGracePeriod returns the time that a deleted pod has got to end.
func readGracePeriod(pod *corev1.Pod) time.Duration {
	if pod.DeletionGracePeriodSeconds == nil {
		return 0
	}

	return time.Duration(*pod.DeletionGracePeriodSeconds) * time.Second
}

// guarded checks the budgets of a pod by the rules of the API server for an eviction.
func (s *snapshot) guarded(pod *corev1.Pod, b Blocker) (Blocker, bool) {
	budgets := s.budgetsOf(pod)
	switch {
	case len(budgets) == 0:
		return b, false
	case len(budgets) > 1:
		names := make([]string, 0, len(budgets))
		for _, budget := range budgets {
			names = append(names, nameOf(budget))
		}
		b.Budget, b.Never = names[0], true
		b.Why = "more than one PodDisruptionBudget covers it, which eviction does not support: " + strings.Join(names, ", ")
		return b, true
	}
	budget := budgets[0]
	b.Budget = nameOf(budget)
	if !ready(pod) && unhealthyMayGo(budget) {
		return b, false
	}
	status := budget.Status
	switch {
	case status.ObservedGeneration < budget.Generation:
		b.Why = fmt.Sprintf("the disruption controller has not processed the PodDisruptionBudget %s yet", b.Budget)
		return b, true
	case status.DisruptionsAllowed > 0:
		return b, false
	}
	b.Never = status.DesiredHealthy >= status.ExpectedPods
	b.Why = fmt.Sprintf("PodDisruptionBudget %s allows no disruption: %d of %d pods are healthy, %d required", b.Budget, status.CurrentHealthy, status.ExpectedPods, status.DesiredHealthy)
	return b, true
}

// unhealthyMayGo reports whether the budget allows the eviction of a running pod that is not ready.
func unhealthyMayGo(budget *policyv1.PodDisruptionBudget) bool {
	if policy := budget.Spec.UnhealthyPodEvictionPolicy; policy != nil && *policy == policyv1.AlwaysAllow {
		return true
	}
	return budget.Status.DesiredHealthy > 0 && budget.Status.CurrentHealthy >= budget.Status.DesiredHealthy
}

func ready(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (s *snapshot) budgetsOf(pod *corev1.Pod) []*policyv1.PodDisruptionBudget {
	var found []*policyv1.PodDisruptionBudget
	for i := range s.budgets {
		budget := &s.budgets[i]
		if budget.Namespace != pod.Namespace {
			continue
		}
		// A missing selector selects no pod, and an empty one selects all pods.
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err == nil && selector.Matches(labels.Set(pod.Labels)) {
			found = append(found, budget)
		}
	}
	return found
}
