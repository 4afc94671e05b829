package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// awaitProbePods returns the pods in kube-system once there are so many.
func (l lab) awaitProbePods(t *testing.T, count int) (pods []corev1.Pod) {
	t.Helper()
	until(t, fmt.Sprint(count, " probe pods"), func(ctx context.Context) bool {
		list, err := l.Client.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
		must(t, err)
		pods = list.Items
		return len(pods) == count
	})
	return pods
}

// The controller manager is real. The test stands in for the scheduler and the kubelet.
func TestTheProbePodIsRestrictedReportsItsStatusAndIsRemoved(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	l.StartControllers(t)
	const restricted = `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`
	_, err := l.Client.CoreV1().Namespaces().Patch(t.Context(), metav1.NamespaceSystem, types.MergePatchType, []byte(restricted), metav1.PatchOptions{})
	must(t, err)
	probe := workloads.ProbePod{Node: l.node(t, "w-1"), Image: "example.test/pause:1", Timeout: 2 * patience, Poll: 100 * time.Millisecond}
	pods := l.Client.CoreV1().Pods(metav1.NamespaceSystem)
	for want, status := range map[string]corev1.PodStatus{
		"":          {Phase: corev1.PodRunning},
		"not found": {Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{Name: "pause", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Message: "not found"}}}}},
	} {
		result := make(chan error, 1)
		go func() { result <- kubernetes.Upgrader{Cluster: l.cluster}.RunProbePod(t.Context(), probe) }()
		pod := l.awaitProbePods(t, 1)[0]
		binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, Target: corev1.ObjectReference{Name: probe.Node}}
		must(t, l.Client.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("binding").Body(binding).Do(t.Context()).Error())
		pod.ResourceVersion, pod.Status.Phase, pod.Status.ContainerStatuses = "", status.Phase, status.ContainerStatuses
		_, err := pods.UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
		must(t, err)
		failure := new(workloads.ProbeError)
		if err := <-result; errors.As(err, &failure) != (want != "") || failure.Message != want {
			t.Errorf("want the message %q, got %#v", want, err)
		}
		l.awaitProbePods(t, 0)
	}

	probe.DryRun = true
	must(t, kubernetes.Upgrader{Cluster: l.cluster}.RunProbePod(t.Context(), probe))
	if err := (kubernetes.Upgrader{Cluster: l.as(t, "guest")}).RunProbePod(t.Context(), probe); err == nil {
		t.Error("the dry run passes for a user who may not create a Job")
	}
}
