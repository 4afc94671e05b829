package kubernetes

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// shutdownReasons are those of a pod that a node's shutdown has rejected or ended (kubernetes, pkg/kubelet/nodeshutdown).
var shutdownReasons = []string{"NodeShutdown", "Terminated"}

// DeleteShutDownPods does at once what the DaemonSet controller would do after its backoff. That doubles with each failed pod
// of a node, up to 15 minutes (kubernetes, pkg/controller/daemon), and a shutdown fails several.
func (u workloadClient) DeleteShutDownPods(ctx context.Context, node string) {
	found, _ := u.Cluster.listPodsOn(ctx, node) // after any error, the controller still replaces them later
	for i := range found {
		pod := &found[i]
		owner := metav1.GetControllerOf(pod)
		wasShutDown := pod.Status.Phase == corev1.PodFailed && slices.Contains(shutdownReasons, pod.Status.Reason)
		if !wasShutDown || owner == nil || !isDaemonSet(owner) {
			continue
		}

		_ = pods.in(u.Cluster, pod.Namespace).Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID)))
	}
}
