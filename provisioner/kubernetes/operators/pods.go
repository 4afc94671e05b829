package operators

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Life says what becomes of a pod after its eviction.
type Life int

// The values of Life.
const (
	// Ends is for a pod that nothing replaces, or that does one job.
	Ends Life = iota
	// Lasts is for a pod that its owner always replaces.
	Lasts
	// MayEnd is for a pod that does not restart, and whose owner is unknown. Only a replacement shows that it lasts.
	MayEnd
)

// LifeOf returns the life of a pod.
func LifeOf(pod *corev1.Pod) Life {
	owner, o := findOwner(pod)
	switch {
	case owner.Kind == "", owner.Kind == "Pod": // such as the pod of a hot-plugged disk, which follows its VM
		return Ends
	case pod.Spec.RestartPolicy == corev1.RestartPolicyAlways, slices.Contains(o.lasting, owner.Kind):
		return Lasts
	case slices.Contains(o.ending, owner.Kind):
		return Ends
	}

	return MayEnd
}

// IsSpare reports whether an operator's service outlives the pod, although its workload has no other.
func IsSpare(pod *corev1.Pod) bool {
	return slices.ContainsFunc(table, func(o operator) bool {
		return slices.Contains(o.spare, pod.Labels["app"]) || slices.Contains(o.spare, pod.Labels["app.kubernetes.io/component"])
	})
}
