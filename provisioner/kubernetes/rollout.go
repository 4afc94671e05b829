package kubernetes

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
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
				return fmt.Errorf("%s has %d of %d pods %s%s", what, n, all, []string{"updated", "available"}[i], c.describeStuckPod(ctx, now))
			}
		}
	}
	return nil
}

// describeStuckPod continues an error with the waiting reason of one of a workload's pods, if there is any.
func (c *Cluster) describeStuckPod(ctx context.Context, workload *unstructured.Unstructured) string {
	match, found, _ := unstructured.NestedStringMap(workload.Object, "spec", "selector", "matchLabels")
	if !found {
		return ""
	}
	list, _ := pods.listIn(ctx, c, workload.GetNamespace(), metav1.ListOptions{LabelSelector: labels.Set(match).String()})
	for i := range list {
		if pod := &list[i]; !ready(pod) && pod.DeletionTimestamp == nil {
			return fmt.Sprintf(": the pod %s with the image %s is not ready (%s)", pod.Name, pod.Spec.Containers[0].Image, unreadyReason(pod))
		}
	}
	return ""
}
