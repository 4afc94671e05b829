package kubernetes

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyThePodsOfDaemonSetsThatAShutdownHasFailedAreDeleted(t *testing.T) {
	t.Parallel()
	pod := func(name, kind string, status corev1.PodStatus) *corev1.Pod {
		owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: kind, Name: "app", Controller: new(true)}

		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, OwnerReferences: []metav1.OwnerReference{owner}},
			Spec:       corev1.PodSpec{NodeName: "w-1"}, Status: status,
		}
	}
	failed := func(reason string) corev1.PodStatus { return corev1.PodStatus{Phase: corev1.PodFailed, Reason: reason} }

	c := serveObjects(t, map[string][]metav1.Object{"pods": {
		pod("rejected", "DaemonSet", failed("NodeShutdown")), pod("ended", "DaemonSet", failed("Terminated")),
		pod("evicted", "DaemonSet", failed("Evicted")), pod("running", "DaemonSet", corev1.PodStatus{Phase: corev1.PodRunning}),
		pod("member", "StatefulSet", failed("NodeShutdown")),
	}})

	Upgrader{Cluster: c}.Workloads().DeleteShutDownPods(t.Context(), "w-1")

	left, err := c.listPodsOn(t.Context(), "w-1")
	names := make([]string, 0, len(left))
	for i := range left {
		names = append(names, left[i].Name)
	}
	slices.Sort(names)
	if want := []string{"evicted", "member", "running"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("%v are left, want %v: %v", names, want, err)
	}
}
