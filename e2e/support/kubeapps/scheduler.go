package kubeapps

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// schedulePod spreads the pods of an application. Its failure is that of Kubernetes' pkg/scheduler/schedule_one.go.
func (a *Apps) schedulePod(ctx context.Context, pod *corev1.Pod) {
	client := a.api.Client.CoreV1().Pods(pod.Namespace)
	node := cmp.Or(a.placed[pod.UID], a.chooseNode(ctx, pod))
	switch {
	case node != "":
		a.placed[pod.UID] = node
		a.volumes[pod.Namespace+"/"+pod.Name] = node
		binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, UID: pod.UID}, Target: corev1.ObjectReference{Name: node}}
		_ = a.api.Client.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("binding").Body(binding).Do(ctx)
	case len(pod.Status.Conditions) == 0:
		pod.Status.Conditions = []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "1 node(s) were unschedulable.",
		}}
		_, _ = client.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	}
}

func (a *Apps) chooseNode(ctx context.Context, pod *corev1.Pod) (best string) {
	if affinity := pod.Spec.Affinity; affinity != nil { // that of a DaemonSet
		return affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
	}
	siblings := map[string]int{}
	for _, object := range a.pods.List() {
		if other, _ := object.(*corev1.Pod); other.Namespace == pod.Namespace && other.Labels["app"] == pod.Labels["app"] {
			siblings[a.placed[other.UID]]++
		}
	}
	nodes, err := a.api.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: labels.Set(pod.Spec.NodeSelector).String()})
	if err != nil {
		return ""
	}
	for i := range nodes.Items {
		node := &nodes.Items[i]
		_, isControlPlane := node.Labels["node-role.kubernetes.io/control-plane"]
		hasVolume := cmp.Or(a.volumes[pod.Namespace+"/"+pod.Name], node.Name) == node.Name
		isBetter := best == "" || siblings[node.Name] < siblings[best]
		if isUp(node) && !node.Spec.Unschedulable && !isControlPlane && hasVolume && isBetter {
			best = node.Name
		}
	}
	return best
}
