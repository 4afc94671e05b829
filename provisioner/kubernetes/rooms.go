package kubernetes

import (
	"context"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

// rooms says where a pod could run, by the scheduler's rules for nodes. It leaves out those between pods, such as anti-affinity.
type rooms struct {
	// nodes are those that take pods, by name. Their allocatable resources are what is left of them.
	nodes map[string]*corev1.Node
	// all also has the cordoned nodes. They lack the taints of passing conditions.
	all []*corev1.Node
	// claims has the node affinity of each bound volume, by the namespace/name of its claim.
	claims map[string]*corev1.NodeSelector
}

func (c *Cluster) readRooms(ctx context.Context) (rooms, error) {
	r := rooms{nodes: map[string]*corev1.Node{}, claims: map[string]*corev1.NodeSelector{}}
	err := nodes.each(ctx, c, "", metav1.ListOptions{}, func(n *corev1.Node) {
		isPassing := func(t corev1.Taint) bool { return strings.HasPrefix(t.Key, "node.kubernetes.io/") }
		r.all = append(r.all, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: n.Name, Labels: n.Labels},
			Spec:       corev1.NodeSpec{Taints: slices.DeleteFunc(slices.Clone(n.Spec.Taints), isPassing)},
		})

		if !n.Spec.Unschedulable {
			r.nodes[n.Name] = &corev1.Node{
				ObjectMeta: metav1.ObjectMeta{Name: n.Name, Labels: n.Labels},
				Spec:       n.Spec,
				Status:     corev1.NodeStatus{Allocatable: n.Status.Allocatable},
			}
		}
	})
	if err != nil {
		return r, c.publicFailure(ctx, "list the nodes", err)
	}

	err = persistentVolumes.each(ctx, c, "", metav1.ListOptions{}, func(v *corev1.PersistentVolume) {
		if claim := v.Spec.ClaimRef; claim != nil && v.Spec.NodeAffinity != nil {
			r.claims[claim.Namespace+"/"+claim.Name] = v.Spec.NodeAffinity.Required
		}
	})
	if err != nil {
		return r, c.publicFailure(ctx, "list the PersistentVolumes", err)
	}

	return r, nil
}

func (u workloadClient) IsOnlyWorker(ctx context.Context, node string) bool {
	r, err := u.Cluster.readRooms(ctx)

	return err == nil && !r.canMove(&corev1.Pod{Spec: corev1.PodSpec{NodeName: node}})
}

// reserve takes what a pod requests from its node.
func (r rooms) reserve(pod *corev1.Pod) {
	node := r.nodes[pod.Spec.NodeName]
	if node == nil || finished(pod) {
		return
	}

	for name, requested := range resource.PodRequests(pod, resource.PodResourcesOptions{}) {
		if left, has := node.Status.Allocatable[name]; has {
			left.Sub(requested)
			node.Status.Allocatable[name] = left
		}
	}
}

// canMove reports whether another node would take the pod.
func (r rooms) canMove(pod *corev1.Pod) bool {
	requests := resource.PodRequests(pod, resource.PodResourcesOptions{})

	for name, node := range r.nodes {
		if name != pod.Spec.NodeName && hasRoom(node, requests) && r.matchesNode(pod, node) {
			return true
		}
	}

	return false
}

// hasNodeFor reports whether any node could run a replacement of the pod, if it had room.
func (r rooms) hasNodeFor(pod *corev1.Pod) bool {
	if workloadOf(pod).isKind("DaemonSet") { // its controller ties each pod to one node
		pod = &corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}
		pod.Spec.Affinity = nil
	}

	return slices.ContainsFunc(r.all, func(node *corev1.Node) bool { return r.matchesNode(pod, node) })
}

func (r rooms) matchesNode(pod *corev1.Pod, node *corev1.Node) bool {
	isSelected, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node) // the API has validated it

	return isSelected && toleratesTaints(pod, node) && r.reachesVolumes(pod, node)
}

func toleratesTaints(pod *corev1.Pod, node *corev1.Node) bool {
	isBinding := func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }
	_, isRepelled := scheduling.FindMatchingUntoleratedTaint(logr.Discard(), node.Spec.Taints, pod.Spec.Tolerations, isBinding, true)

	return !isRepelled
}

// hasRoom is true for a node that does not report its resources.
func hasRoom(node *corev1.Node, requests corev1.ResourceList) bool {
	for name, requested := range requests {
		left := node.Status.Allocatable[name]
		if len(node.Status.Allocatable) > 0 && !requested.IsZero() && left.Cmp(requested) < 0 {
			return false
		}
	}

	return true
}

func (r rooms) reachesVolumes(pod *corev1.Pod, node *corev1.Node) bool {
	return !slices.ContainsFunc(claimsOf(pod), func(claim string) bool {
		affinity := r.claims[pod.Namespace+"/"+claim]
		if affinity == nil {
			return false
		}

		matches, _ := scheduling.MatchNodeSelectorTerms(node, affinity) // the API has validated it

		return !matches
	})
}
