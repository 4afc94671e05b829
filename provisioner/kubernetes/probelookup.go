package kubernetes

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const lookupContainer = "lookup"

// lookupScript asks ten times, because a Service spreads the queries over its pods, of which only some may be cut off. It
// forgives one failure, and ends with the status of the second.
const lookupScript = `for i in 1 2 3 4 5 6 7 8 9 10; do
  getent ahosts ` + workloads.ServiceName + ` && continue
  status=$?
  [ "$failed" ] && exit $status
  failed=yes
done`

// fullNameScript compares the addresses of a Service's two names. With four dots, the full one is first tried below each
// search domain, where a wildcard record answers (siderolabs/talos#13870).
const fullNameScript = `set -- $(getent ahosts ` + workloads.ServiceName + `)
address=$1
[ "$3" ] && set -- $(getent ahosts "$3")
[ "$1" ] && [ "$1" != "$address" ] && echo misnamed >>` + corev1.TerminationMessagePathDefault + "\n"

// exitNotFound is the status of getent(1) for a name without an answer.
const exitNotFound = 2

// addLookup keeps the name servers and the search list that the kubelet gives to every pod, and only shortens the timeout.
func addLookup(spec *corev1.PodSpec, p workloads.ProbePod) {
	script := pathScript
	if !p.HostNetwork {
		script += fullNameScript + lookupScript
	}

	spec.DNSConfig = &corev1.PodDNSConfig{Options: []corev1.PodDNSConfigOption{{Name: "timeout", Value: new("1")}, {Name: "attempts", Value: new("1")}}}
	spec.Containers = append(spec.Containers, corev1.Container{
		Name: lookupContainer, Image: p.LookupImage, ImagePullPolicy: corev1.PullIfNotPresent,
		Command: append([]string{"sh", "-c", script}, listPathArguments(p.Paths)...), SecurityContext: spec.Containers[0].SecurityContext,
	})
}

func isLookingUp(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == lookupContainer && c.State.Terminated == nil
	})
}

// readLookup returns nil for a pod without a lookup.
func readLookup(pod *corev1.Pod) error {
	for _, container := range pod.Status.ContainerStatuses {
		switch end := container.State.Terminated; {
		case container.Name != lookupContainer, end == nil, end.ExitCode == 0:
		case end.ExitCode == exitNotFound:
			return workloads.ErrLookupFailed
		default:
			return workloads.LookupError(fmt.Sprintf("the kubelet's image does not run sh and getent (exit code %d)", end.ExitCode))
		}
	}
	return nil
}

// checkDNSEndpoints spares the pod a lookup that nothing can answer. It goes by the port, because only Talos' own Service
// is sure to be called kube-dns.
func (c *Cluster) checkDNSEndpoints(ctx context.Context) error {
	const dnsPort = 53
	found, err := services.listIn(ctx, c, metav1.NamespaceSystem, metav1.ListOptions{})
	if err != nil {
		return workloads.LookupError("list the Services of kube-system: " + err.Error())
	}
	problem := workloads.ErrNoDNS
	for _, service := range found {
		if !slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == dnsPort }) {
			continue
		}
		endpoints, err := endpointSlices.listIn(ctx, c, service.Namespace, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service.Name})
		if err != nil {
			return workloads.LookupError("list the endpoints of " + service.Name + ": " + err.Error())
		}
		if slices.ContainsFunc(endpoints, hasReadyEndpoint) {
			return nil
		}
		problem = workloads.ErrDNSNotReady
	}
	return problem
}

func hasReadyEndpoint(slice discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(slice.Endpoints, isReadyEndpoint)
}

// isReadyEndpoint takes an unset condition for true, as the API says.
func isReadyEndpoint(e discoveryv1.Endpoint) bool {
	return e.Conditions.Ready == nil || *e.Conditions.Ready
}
