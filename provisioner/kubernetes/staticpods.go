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
}

// labelComponent is the label with the name of the Kubernetes component. Talos sets it.
const labelComponent = "k8s-app"

// StaticPods returns the static pods of a node, by the name of the component, such as kube-apiserver.
func (c *Cluster) StaticPods(ctx context.Context, node string) (map[string]StaticPod, error) {
	list, err := pods.list(ctx, c, "spec.nodeName="+node+",metadata.namespace="+metav1.NamespaceSystem)
	if err != nil {
		return nil, c.failure(ctx, "list the static pods of the node "+node, err)
	}
	found := map[string]StaticPod{}
	for i := range list {
		pod := &list[i]
		name := pod.Labels[labelComponent]
		at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == name })
		if isStatic(pod) && at >= 0 && pod.DeletionTimestamp == nil {
			found[name] = StaticPod{Image: pod.Spec.Containers[at].Image, Ready: ready(pod)}
		}
	}
	return found, nil
}

// MirrorPods says whether each mirror pod of a node is ready or has succeeded, by the "namespace/name" of its static pod.
func (u Upgrader) MirrorPods(ctx context.Context, node string) (map[string]bool, error) {
	list, err := pods.list(ctx, u.Cluster, "spec.nodeName="+node)
	if err != nil {
		return nil, u.Cluster.failure(ctx, "list the static pods of the node "+node, err)
	}
	found := map[string]bool{}
	for i := range list {
		if pod := &list[i]; isStatic(pod) {
			found[pod.Namespace+"/"+strings.TrimSuffix(pod.Name, "-"+node)] = ready(pod) || pod.Status.Phase == corev1.PodSucceeded
		}
	}
	return found, nil
}
