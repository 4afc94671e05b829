package kubernetes

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/internal/cluster/workloads"
)

// placement sums up the pods of a workload, so that those of a large cluster are never in memory together.
type placement struct {
	pods, ready int
	// node has its first Ready pod. spread is true if another node has one too.
	node   string
	spread bool
	// affected is true if a Ready pod is on a node that goes down, and movable if one can run on another node.
	affected, movable bool
}

func (u workloadClient) FindDowntime(ctx context.Context, down []string) (workloads.Downtime, error) {
	var found workloads.Downtime
	c := u.Cluster
	placements, err := c.readPlacements(ctx, down)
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
		case !p.spread && !p.movable:
			found.Pinned = append(found.Pinned, w.ref())
		case p.ready == 1:
			found.Single = append(found.Single, w.ref())
		case !p.spread && c.setsNodeName(ctx, w, kinds):
			found.Pinned = append(found.Pinned, w.ref())
		case losesMajority && w.isKind("StatefulSet"):
			found.Degraded = append(found.Degraded, w.ref())
		}
	}
	return found, nil
}

func (c *Cluster) readPlacements(ctx context.Context, down []string) (map[workload]placement, error) {
	pins, err := c.readPins(ctx)
	if err != nil {
		return nil, err
	}
	placements := map[workload]placement{}
	err = pods.each(ctx, c, "", metav1.ListOptions{}, func(pod *corev1.Pod) {
		if !isReplica(pod) {
			return
		}
		w := workloadOf(pod)
		p := placements[w]
		p.pods++
		if ready(pod) {
			p.ready++
			p.node = cmp.Or(p.node, pod.Spec.NodeName)
			p.spread = p.spread || p.node != pod.Spec.NodeName
			p.affected = p.affected || slices.Contains(down, pod.Spec.NodeName)
			p.movable = p.movable || !pins.isPinned(pod)
		}
		placements[w] = p
	})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}
	return placements, nil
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

// pins has what may tie a pod to its node.
type pins struct {
	nodes []labels.Set
	// claims has the node affinity of each bound volume, by the namespace/name of its claim.
	claims map[string]*corev1.NodeSelector
}

func (c *Cluster) readPins(ctx context.Context) (pins, error) {
	p := pins{claims: map[string]*corev1.NodeSelector{}}
	err := nodes.each(ctx, c, "", metav1.ListOptions{}, func(n *corev1.Node) { p.nodes = append(p.nodes, n.Labels) })
	if err != nil {
		return p, c.publicFailure(ctx, "list the nodes", err)
	}
	err = persistentVolumes.each(ctx, c, "", metav1.ListOptions{}, func(v *corev1.PersistentVolume) {
		if claim := v.Spec.ClaimRef; claim != nil && v.Spec.NodeAffinity != nil {
			p.claims[claim.Namespace+"/"+claim.Name] = v.Spec.NodeAffinity.Required
		}
	})
	if err != nil {
		return p, c.publicFailure(ctx, "list the PersistentVolumes", err)
	}
	return p, nil
}

func (p pins) isPinned(pod *corev1.Pod) bool {
	if p.matchesOneNode(pod.Spec.NodeSelector) {
		return true
	}
	if a := pod.Spec.Affinity; a != nil && a.NodeAffinity != nil && p.requiresOneNode(a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution) {
		return true
	}
	return slices.ContainsFunc(claimsOf(pod), func(claim string) bool { return p.requiresOneNode(p.claims[pod.Namespace+"/"+claim]) })
}

// requiresOneNode knows the usual form, which asks for one value of a label or of the node's name.
func (p pins) requiresOneNode(affinity *corev1.NodeSelector) bool {
	if affinity == nil || len(affinity.NodeSelectorTerms) != 1 {
		return false
	}
	term := affinity.NodeSelectorTerms[0]
	return slices.ContainsFunc(slices.Concat(term.MatchFields, term.MatchExpressions), func(r corev1.NodeSelectorRequirement) bool {
		if r.Operator != corev1.NodeSelectorOpIn || len(r.Values) != 1 {
			return false
		}
		return r.Key == metav1.ObjectNameField || p.matchesOneNode(labels.Set{r.Key: r.Values[0]})
	})
}

func (p pins) matchesOneNode(wanted labels.Set) bool {
	selector := labels.ValidatedSetSelector(wanted)
	matches := func(node labels.Set) bool { return selector.Matches(node) }
	first := slices.IndexFunc(p.nodes, matches)
	return !slices.ContainsFunc(p.nodes[first+1:], matches)
}
