package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/internal/wording"
)

// explainUnready says why a pod is not Ready. It quotes neither logs nor termination messages, in which an application may
// print its secrets (I9).
func (c *Cluster) explainUnready(ctx context.Context, pod *corev1.Pod) string {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodScheduled && condition.Status == corev1.ConditionFalse {
			message, _, _ := strings.Cut(condition.Message, " preemption:")
			return shorten(condition.Reason + ": " + message)
		}
	}
	reason := unreadyReason(pod)
	if container, end := findCrashedContainer(pod); end != nil {
		return fmt.Sprintf("%s: container %s exited with code %d (%s)", reason, container, end.ExitCode, end.Reason)
	}
	if warning := c.readLastWarning(ctx, pod.Namespace, pod.UID); warning != "" {
		return reason + ": " + warning
	}
	return reason
}

// findCrashedContainer returns a container that has exited with an error, and does not run again yet.
func findCrashedContainer(pod *corev1.Pod) (name string, end *corev1.ContainerStateTerminated) {
	for _, container := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		end := container.State.Terminated
		if waiting := container.State.Waiting; waiting != nil && waiting.Reason == "CrashLoopBackOff" {
			end = container.LastTerminationState.Terminated
		}
		// A container that a reboot has ended has the reason Unknown.
		if end != nil && end.ExitCode != 0 && end.Reason != "Unknown" {
			return container.Name, end
		}
	}
	return "", nil
}

// readLastWarning returns the newest Warning event of an object, or "". Those of the scheduler outlast their cause.
func (c *Cluster) readLastWarning(ctx context.Context, namespace string, object types.UID) string {
	options := metav1.ListOptions{FieldSelector: "type=Warning,reason!=FailedScheduling,involvedObject.uid=" + string(object)}
	warnings, err := events.listIn(ctx, c, namespace, options)
	if err != nil || len(warnings) == 0 {
		return ""
	}
	last := slices.MaxFunc(warnings, func(a, b corev1.Event) int { return lastSeen(&a).Compare(lastSeen(&b)) })
	return shorten(last.Message)
}

func lastSeen(event *corev1.Event) time.Time {
	return cmp.Or(event.LastTimestamp.Time, event.CreationTimestamp.Time)
}

// shorten makes a message of Kubernetes fit into one line of ours.
func shorten(message string) string {
	const longest = 300
	return wording.Clip(strings.Join(strings.Fields(message), " "), longest)
}
