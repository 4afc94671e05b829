package standins

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// view is the cluster at the start of a round.
type view struct {
	now          time.Time
	pods         []corev1.Pod
	nodes        []corev1.Node
	countReboots func(node string) int
}

func (v view) selectPods(namespace string, match labels.Set) (found []*corev1.Pod) {
	selector := labels.SelectorFromValidatedSet(match)
	for i := range v.pods {
		if pod := &v.pods[i]; pod.Namespace == namespace && selector.Matches(labels.Set(pod.Labels)) {
			found = append(found, pod)
		}
	}

	return found
}

// findPod returns nil if there is none.
func (v view) findPod(namespace, name string) *corev1.Pod {
	for _, pod := range v.selectPods(namespace, nil) {
		if pod.Name == name {
			return pod
		}
	}

	return nil
}

// findServing returns a Ready pod on a node that is up, or nil.
func (v view) findServing(namespace string, match labels.Set) *corev1.Pod {
	for _, pod := range v.selectPods(namespace, match) {
		if v.isServing(pod) {
			return pod
		}
	}

	return nil
}

func (v view) countReady(namespace string, match labels.Set) (count int) {
	for _, pod := range v.selectPods(namespace, match) {
		if v.isServing(pod) {
			count++
		}
	}

	return count
}

func (v view) isServing(pod *corev1.Pod) bool {
	return pod != nil && isReady(pod) && v.isUp(pod.Spec.NodeName)
}

// identifyProcess returns a name that changes whenever the process of a pod starts again, or "" while none runs.
func (v view) identifyProcess(pod *corev1.Pod) string {
	if !v.isServing(pod) {
		return ""
	}

	return fmt.Sprint(pod.Status.ContainerStatuses[0].ContainerID, "/", v.countReboots(pod.Spec.NodeName))
}

func (v view) isUp(name string) bool {
	isReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}

	return slices.ContainsFunc(v.nodes, func(node corev1.Node) bool {
		return node.Name == name && slices.ContainsFunc(node.Status.Conditions, isReady)
	})
}

func (v view) isSchedulable(name string) bool {
	isOpen := slices.ContainsFunc(v.nodes, func(node corev1.Node) bool { return node.Name == name && !node.Spec.Unschedulable })

	return isOpen && v.isUp(name)
}

func isReady(pod *corev1.Pod) bool {
	return !isGone(pod) && len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].Ready
}

func isGone(pod *corev1.Pod) bool { return pod == nil || pod.DeletionTimestamp != nil }

func hasFailed(pod *corev1.Pod) bool { return pod != nil && pod.Status.Phase == corev1.PodFailed }
