package kubernetes

import (
	"context"
	"fmt"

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
		for _, name := range names[1:] {
			if n := status(name); n != all {
				return fmt.Errorf("%s has %d of %d pods with %s", what, n, all, name)
			}
		}
	}
	return nil
}
