package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const (
	// stableRun is the time after which the kubelet forgets a container's crashes (kubernetes, pkg/kubelet/kubelet.go).
	stableRun = 10 * time.Minute
	// loopRestarts is the number of restarts from which a crash is no accident.
	loopRestarts = 2
	// startGrace is how long containers may fail while they wait for each other, or for a registry.
	startGrace = time.Minute
)

// findFault returns nil unless a container of the pod keeps failing.
func (c *Cluster) findFault(pod *corev1.Pod) *workloads.PodFault {
	if pod.DeletionTimestamp != nil || finished(pod) {
		return nil
	}
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		fault := &workloads.PodFault{Namespace: pod.Namespace, Pod: pod.Name, Container: status.Name, Node: pod.Spec.NodeName}
		if lacksImage(status) && time.Since(pod.CreationTimestamp.Time) > startGrace {
			fault.Reason = status.State.Waiting.Reason + " for the image " + status.Image
			fault.Time = time.Now()
			return fault
		}
		if crash := findRepeatedCrash(status); crash != nil {
			fault.Reason = fmt.Sprintf("container %s exited with code %d: %s", status.Name, crash.ExitCode, crash.Reason)
			fault.Time = crash.FinishedAt.Time
			fault.Values = listPassedValues(pod)
			fault.ReadLog = func(ctx context.Context) string { return c.readCrashLog(ctx, pod, status) }
			return fault
		}
	}
	return nil
}

func lacksImage(status corev1.ContainerStatus) bool {
	waiting := status.State.Waiting
	return waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName"}, waiting.Reason)
}

// findRepeatedCrash returns the last exit of a container in a crash loop, or nil. The number of restarts does not tell that
// alone, because it includes every reboot.
func findRepeatedCrash(status corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	end := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if status.Ready || end == nil || status.RestartCount < loopRestarts {
		return nil
	}
	backsOff := status.State.Waiting != nil && status.State.Waiting.Reason == "CrashLoopBackOff"
	failed := end.ExitCode != 0 || backsOff
	brief := end.Reason == "StartError" || end.FinishedAt.Sub(end.StartedAt.Time) < stableRun
	if failed && brief && end.Reason != "Unknown" { // that is a reboot
		return end
	}
	return nil
}

// readCrashLog does not read the log of a pod with a Secret, whose values no redactor knows (I9). A CNI often mounts
// certificates, so the termination message, which the pod publishes itself, is only withheld for a Secret in a variable.
func (c *Cluster) readCrashLog(ctx context.Context, pod *corev1.Pod, status corev1.ContainerStatus) string {
	object, err := pods.untyped(pod)
	if err != nil {
		return ""
	}
	spec, _ := object.Object["spec"].(map[string]any)
	message := findRepeatedCrash(status).Message
	switch {
	case usesSecret(spec["containers"]), usesSecret(spec["initContainers"]):
		return ""
	case message != "", usesSecret(spec["volumes"]):
		return message
	}
	log, err := c.requests.Get().AbsPath("/api/v1/namespaces", pod.Namespace, "pods", pod.Name, "log").
		Param("container", status.Name).Param("previous", strconv.FormatBool(status.State.Running != nil)).
		Param("tailLines", "100").Param("limitBytes", "262144").Do(ctx).Raw()
	if err != nil {
		return ""
	}
	return string(log)
}

// listPassedValues returns the values of a pod's flags and variables, the longest first.
func listPassedValues(pod *corev1.Pod) (values []string) {
	for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, argument := range slices.Concat(container.Command, container.Args) {
			if strings.HasPrefix(argument, "-") {
				_, argument, _ = strings.Cut(argument, "=")
			}
			values = append(values, argument)
		}
		for _, variable := range container.Env {
			values = append(values, variable.Value)
		}
	}
	const shortest = 6 // such as true and info are also words of a message
	values = slices.DeleteFunc(values, func(value string) bool { return len(value) < shortest })
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) })
	return values
}
