package kubernetes

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// podCounts has the status fields that are equal when all pods run with the newest template.
var podCounts = map[string][]string{
	"DaemonSet":  {"desiredNumberScheduled", "updatedNumberScheduled", "numberAvailable"},
	"Deployment": {"replicas", "updatedReplicas", "availableReplicas"},
}

// RolledOut returns an error for the first DaemonSet or Deployment whose pods do not all run with the
// newest template. It ignores objects of other kinds.
func (c *Cluster) RolledOut(ctx context.Context, objects []map[string]any) error {
	for _, fields := range objects {
		o := unstructured.Unstructured{Object: fields}
		names, found := podCounts[o.GetKind()]
		if !found {
			continue
		}
		what := o.GetKind() + " " + o.GetName()
		resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind()) // the guess is right for both kinds
		now, err := c.objects.Resource(resource).Namespace(o.GetNamespace()).Get(ctx, o.GetName(), metav1.GetOptions{})
		if err != nil {
			return c.publicFailure(ctx, "read "+what, err)
		}
		status := func(name string) int64 {
			n, _, _ := unstructured.NestedInt64(now.Object, "status", name)
			return n
		}
		if status("observedGeneration") != now.GetGeneration() {
			return fmt.Errorf("%s has not been observed by its controller yet", what)
		}
		all := status(names[0])
		for i, name := range names[1:] {
			if n := status(name); n != all {
				shortfall := fmt.Errorf("%s has %d of %d pods %s", what, n, all, []string{"updated", "available"}[i])
				return c.addPodCause(ctx, workload{kind: now.GroupVersionKind(), namespace: now.GetNamespace(), name: now.GetName()}, shortfall)
			}
		}
	}
	return nil
}

// addPodCause continues an error with a pod of the workload that is not Ready. It wraps a *workloads.PodFault if there is one.
func (c *Cluster) addPodCause(ctx context.Context, w workload, shortfall error) error {
	found, _ := c.replicasOf(ctx, w, newResources(c)) // the shortfall is reported without a pod
	unready := slices.DeleteFunc(found.pods, func(pod corev1.Pod) bool { return ready(&pod) })
	if len(unready) == 0 {
		return shortfall
	}
	for i := range unready {
		if fault := c.findFault(&unready[i]); fault != nil {
			return fmt.Errorf("%w: %w", shortfall, fault)
		}
	}
	pod := &unready[0]
	return fmt.Errorf("%w: the pod %s with the image %s is not ready (%s)", shortfall, pod.Name, pod.Spec.Containers[0].Image, unreadyReason(pod))
}
