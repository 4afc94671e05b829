package kubernetes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

func (u workloadClient) FindStranded(ctx context.Context, changes map[string]workloads.MarksChange) ([]workloads.Ref, error) {
	c := u.Cluster

	now, err := c.readRooms(ctx)
	if err != nil {
		return nil, err
	}

	later := rooms{all: make([]*corev1.Node, 0, len(now.all)), claims: now.claims}
	for _, node := range now.all {
		later.all = append(later.all, changeNode(node, changes[node.Name]))
	}

	stranded := map[workloads.Ref]bool{}

	err = pods.each(ctx, c, "", metav1.ListOptions{}, func(pod *corev1.Pod) {
		if isReplica(pod) && !later.hasNodeFor(pod) && now.hasNodeFor(pod) {
			stranded[workloadOf(pod).ref()] = true
		}
	})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}

	return slices.SortedFunc(maps.Keys(stranded), func(a, b workloads.Ref) int { return cmp.Compare(a.String(), b.String()) }), nil
}

// changeNode leaves alone what the machine config does not manage.
func changeNode(old *corev1.Node, change workloads.MarksChange) *corev1.Node {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: old.Name, Labels: map[string]string{}}}

	maps.Copy(node.Labels, old.Labels)
	maps.DeleteFunc(node.Labels, func(key, _ string) bool { return change.Before.HasLabel(key) })
	maps.Copy(node.Labels, change.After.Labels)

	isManaged := func(t corev1.Taint) bool { return change.Before.HasTaint(t.Key) || change.After.HasTaint(t.Key) }
	node.Spec.Taints = slices.DeleteFunc(slices.Clone(old.Spec.Taints), isManaged)

	for key, text := range change.After.Taints {
		value, effect, hasValue := strings.Cut(text, ":")
		if !hasValue {
			effect = value
			value = ""
		}

		node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
	}

	return node
}
