package kubernetes

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// placement sums up the pods of a workload, so that those of a large cluster are never in memory together.
type placement struct {
	pods, ready int
	// together is one of its Ready pods if they all share a node, and otherwise nil.
	together *corev1.Pod
	// affected is true if a Ready pod is on a node that goes down.
	affected bool
	// isStranded is true if no node matches such a pod.
	isStranded bool
	// isManaged is true for pods that their operator moves by itself, unless it shuts them down.
	isManaged, shutsDown bool
}

func (u workloadClient) FindDowntime(ctx context.Context, down []string) (workloads.Downtime, error) {
	var found workloads.Downtime
	c := u.Cluster
	rooms, err := c.readRooms(ctx)
	if err != nil {
		return found, err
	}
	placements, err := c.readPlacements(ctx, down, rooms)
	if err != nil {
		return found, err
	}
	kinds := newResources(c)
	byName := func(a, b workload) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	}
	skipped := c.findSkipped(ctx, placements, kinds)
	for _, w := range slices.SortedFunc(maps.Keys(placements), byName) {
		p := placements[w]
		if p.affected && skipped[w] {
			found.Skipped = append(found.Skipped, w.ref())
		}
		losesMajority := p.ready < p.pods && p.ready-1 <= p.pods/2
		switch {
		case !p.affected:
		case p.isStranded && !c.setsNodeName(ctx, w, kinds):
			found.Stranded = append(found.Stranded, w.ref())
		case p.shutsDown:
			found.ShutDown = append(found.ShutDown, w.ref())
		case p.isManaged:
		case p.together != nil && !rooms.canMove(p.together):
			found.Pinned = append(found.Pinned, w.ref())
		case p.ready == 1:
			found.Single = append(found.Single, w.ref())
		case p.together != nil && c.setsNodeName(ctx, w, kinds):
			found.Pinned = append(found.Pinned, w.ref())
		case p.together != nil:
			found.Together = append(found.Together, w.ref())
		case losesMajority && w.isKind("StatefulSet"):
			found.Degraded = append(found.Degraded, w.ref())
		}
	}
	found.Attachments = c.findStuckAttachments(ctx, down)
	return found, nil
}

func (c *Cluster) readPlacements(ctx context.Context, down []string, rooms rooms) (map[workload]placement, error) {
	evictions := operators.NewEvictions(newOperatorReader(c))
	placements := map[workload]placement{}
	err := pods.each(ctx, c, "", metav1.ListOptions{}, func(pod *corev1.Pod) {
		rooms.reserve(pod)
		if !isReplica(pod) || operators.IsSpare(pod) {
			return
		}

		w := workloadOf(pod)
		p := placements[w]
		p.pods++
		if ready(pod) {
			goesDown := slices.Contains(down, pod.Spec.NodeName)
			p.addReadyPod(pod, goesDown)
			p.isStranded = p.isStranded || (goesDown && !rooms.hasNodeFor(pod))
		}
		if pod.Spec.RestartPolicy != corev1.RestartPolicyAlways {
			p.isManaged = true
			p.shutsDown = evictions.Judge(ctx, pod).ShutsDown
		}
		placements[w] = p
	})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}
	return placements, nil
}

func (p *placement) addReadyPod(pod *corev1.Pod, goesDown bool) {
	p.ready++
	p.affected = p.affected || goesDown

	switch {
	case p.ready == 1:
		p.together = &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}, Spec: pod.Spec}
	case p.together != nil && p.together.Spec.NodeName != pod.Spec.NodeName:
		p.together = nil
	}
}

// findSkipped lists each kind once, because a request for each workload would slow down the plan of a large cluster.
func (c *Cluster) findSkipped(ctx context.Context, placements map[workload]placement, kinds resources) map[workload]bool {
	affected := map[schema.GroupVersionKind]bool{}
	for w, p := range placements {
		if p.affected {
			affected[w.kind] = true
		}
	}
	skipped := map[workload]bool{}
	for kind := range affected {
		_ = c.eachOwner(ctx, kind, kinds, func(owner unstructured.Unstructured) { // the plan only loses a note
			w := workload{kind: kind, namespace: owner.GetNamespace(), name: owner.GetName()}
			skipped[w] = replicas{owner: owner}.isSkipped()
		})
	}
	return skipped
}

func (c *Cluster) eachOwner(ctx context.Context, kind schema.GroupVersionKind, kinds resources, visit func(unstructured.Unstructured)) error {
	resource, _, err := kinds.of(ctx, kind)
	if err != nil {
		return err
	}
	options := metav1.ListOptions{Limit: pageSize}
	for {
		page, err := c.objects.Resource(resource).List(ctx, options)
		if err != nil {
			return err
		}
		for _, owner := range page.Items {
			visit(owner)
		}
		options.Continue = page.GetContinue()
		if options.Continue == "" {
			return nil
		}
	}
}

// setsNodeName asks the owner, because a scheduled pod has a nodeName too.
func (c *Cluster) setsNodeName(ctx context.Context, w workload, kinds resources) bool {
	now, _ := c.readOwner(ctx, w, kinds) // the plan only loses a note
	name, _, _ := unstructured.NestedString(now.owner.Object, "spec", "template", "spec", "nodeName")
	return name != ""
}
