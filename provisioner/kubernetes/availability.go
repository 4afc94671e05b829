package kubernetes

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// A container that crashes is Ready between its crashes, so it must have run for a while.
const (
	runWithoutProbe = 10 * time.Second
	runAfterCrash   = 30 * time.Second
)

// availability decides whether the Ready condition of a pod can be believed.
type availability struct {
	now time.Time
	// since is when the node's change began. A container that ran then was ended by the reboot, and has not crashed.
	since time.Time
	// previousBoot has container IDs. A pod keeps its last status until the kubelet reports again.
	previousBoot []string
	minReady     time.Duration
}

func (a availability) isAvailable(pod *corev1.Pod) bool { return ready(pod) && a.findDoubt(pod) == "" }

// findDoubt says why a Ready pod does not count yet, or returns "".
func (a availability) findDoubt(pod *corev1.Pod) string {
	if slices.Contains(a.previousBoot, containerIDOf(pod)) {
		return "the kubelet has not reported it since the reboot"
	}
	for i := range pod.Status.ContainerStatuses {
		status := &pod.Status.ContainerStatuses[i]
		running := status.State.Running
		switch {
		case running == nil:
		case a.hasCrashed(status) && a.isWithin(running.StartedAt.Time, runAfterCrash):
			return "container " + status.Name + " has just restarted"
		case !hasReadinessProbe(pod) && a.isWithin(running.StartedAt.Time, runWithoutProbe):
			return "it has just started, and has no readiness probe"
		}
	}
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodReady && a.isWithin(condition.LastTransitionTime.Time, a.minReady) {
			return "its minReadySeconds have not passed"
		}
	}
	return ""
}

func (a availability) hasCrashed(status *corev1.ContainerStatus) bool {
	last := status.LastTerminationState.Terminated
	return last != nil && last.StartedAt.After(a.since)
}

// isWithin is also false for the far future, so that a node with a wrong clock does not stop a rollout.
func (a availability) isWithin(t time.Time, d time.Duration) bool { return a.now.Sub(t).Abs() < d }

func hasReadinessProbe(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.ReadinessProbe != nil })
}

// containerIDOf returns the end of the first container's ID, or "".
func containerIDOf(pod *corev1.Pod) string {
	const length = 12
	if len(pod.Status.ContainerStatuses) == 0 {
		return ""
	}
	id := pod.Status.ContainerStatuses[0].ContainerID
	return id[max(len(id)-length, 0):]
}
