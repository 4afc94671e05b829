package kubeapps

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// reportOnMachine leaves out static pods, which the emulated machine reports, and the pods of a node that is down.
func (a *Apps) reportOnMachine(ctx context.Context, pod *corev1.Pod) {
	object, _, _ := a.nodes.GetByKey(pod.Spec.NodeName)
	node, isScheduled := object.(*corev1.Node)
	_, isStatic := pod.Annotations[corev1.MirrorPodAnnotationKey]

	if isScheduled && isUp(node) && !isStatic {
		a.reportPod(ctx, pod)
	}
}

func (a *Apps) reportPod(ctx context.Context, pod *corev1.Pod) {
	if pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
		return
	}

	state, reboots := a.decideState(pod)
	id := fmt.Sprintf("containerd://%s%d%d", pod.UID, reboots, state)
	isKnown := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.ContainerID == id })
	if state == Silent || isKnown {
		return
	}

	pod = pod.DeepCopy()
	setStatus(pod, state, id)
	a.giveAddress(pod)
	_, _ = a.api.Client.CoreV1().Pods(pod.Namespace).UpdateStatus(ctx, pod, metav1.UpdateOptions{})
}

func (a *Apps) decideState(pod *corev1.Pod) (state State, reboots int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	reboots = a.reboots[pod.Spec.NodeName]
	if a.countReboots != nil {
		reboots = a.countReboots(pod.Spec.NodeName)
	}

	if behave := a.behaviours[pod.Namespace]; behave != nil {
		return behave(pod, reboots), reboots
	}

	return Ready, reboots
}

// setStatus follows Kubernetes' pkg/kubelet/kubelet_pods.go, convertToAPIContainerStatuses and getPhase.
func setStatus(pod *corev1.Pod, state State, containerID string) {
	status := corev1.ContainerStatus{Name: pod.Spec.Containers[0].Name, Ready: state == Ready, ContainerID: containerID}
	crash := &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}
	pod.Status.Phase = corev1.PodRunning

	switch {
	case state == Creating:
		pod.Status.Phase = corev1.PodPending
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	case state == Completed:
		pod.Status.Phase = corev1.PodSucceeded
		status.State.Terminated = &corev1.ContainerStateTerminated{Reason: "Completed"}
	case state == Crashing && pod.Spec.RestartPolicy == corev1.RestartPolicyNever:
		pod.Status.Phase = corev1.PodFailed
		status.State.Terminated = crash
	case state == Crashing:
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		status.LastTerminationState.Terminated = crash
	default:
		status.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.Now()}
	}

	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse}
	if status.Ready {
		ready.Status = corev1.ConditionTrue
	}

	pod.Status.Conditions = []corev1.PodCondition{ready}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
}

// giveAddress gives a pod with a port an address for documentation (RFC 5737), since the API server refuses endpoints
// on loopback. kubeapi's ServePods answers for it.
func (a *Apps) giveAddress(pod *corev1.Pod) {
	if pod.Status.PodIP != "" || len(pod.Spec.Containers[0].Ports) == 0 {
		return
	}

	pod.Status.PodIP = fmt.Sprintf("192.0.2.%d", 1+a.addresses%254)
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}
	a.addresses++
}
