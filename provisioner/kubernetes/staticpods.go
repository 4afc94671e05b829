package kubernetes

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// StaticPod is a static pod of the control plane, as the kubelet of its node reports it.
type StaticPod struct {
	// Image is the image of the container that has the name of the component.
	Image string
	// Ready is the condition Ready.
	Ready bool
	// HasReadinessProbe is false if the pod is Ready as soon as its process runs.
	HasReadinessProbe bool
}

// labelComponent is the label with the name of the Kubernetes component. Talos sets it.
const labelComponent = "k8s-app"

// StaticPods returns the static pods of a node, by the name of the component, such as kube-apiserver.
func (c *Cluster) StaticPods(ctx context.Context, node string) (map[string]StaticPod, error) {
	list, err := pods.list(ctx, c, "spec.nodeName="+node+",metadata.namespace="+metav1.NamespaceSystem)
	if err != nil {
		return nil, c.publicFailure(ctx, "list the static pods of the node "+node, err)
	}
	found := map[string]StaticPod{}
	for i := range list {
		pod := &list[i]
		name := pod.Labels[labelComponent]
		at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == name })
		if isStatic(pod) && at >= 0 && pod.DeletionTimestamp == nil {
			container := &pod.Spec.Containers[at]
			found[name] = StaticPod{Image: container.Image, Ready: ready(pod), HasReadinessProbe: container.ReadinessProbe != nil}
		}
	}
	return found, nil
}

// MirrorPods says why each mirror pod of a node is not ready, by the "namespace/name" of its static pod. The reason is empty
// for one that is ready or has succeeded.
func (u Upgrader) MirrorPods(ctx context.Context, node string) (map[string]string, error) {
	list, err := pods.list(ctx, u.Cluster, "spec.nodeName="+node)
	if err != nil {
		return nil, u.Cluster.publicFailure(ctx, "list the static pods of the node "+node, err)
	}
	found := map[string]string{}
	for i := range list {
		if pod := &list[i]; isStatic(pod) {
			found[pod.Namespace+"/"+strings.TrimSuffix(pod.Name, "-"+node)] = unreadyReason(pod)
		}
	}
	return found, nil
}

// unreadyReason is one of the kubelet's words, such as ImagePullBackOff. Its message may quote the config (I9).
func unreadyReason(pod *corev1.Pod) string {
	if ready(pod) || pod.Status.Phase == corev1.PodSucceeded {
		return ""
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		switch s := c.State; {
		case s.Waiting != nil && s.Waiting.Reason != "":
			return s.Waiting.Reason
		case s.Terminated != nil && s.Terminated.ExitCode != 0 && s.Terminated.Reason != "":
			return s.Terminated.Reason
		}
	}
	return "ContainersNotReady"
}
