package kubernetes

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

func (u workloadClient) ListPorts(ctx context.Context, node string) ([]workloads.Port, error) {
	c := u.Cluster

	ports, err := c.listNodePorts(ctx, node)
	if err != nil {
		return nil, c.publicFailure(ctx, "list the Services", err)
	}

	err = pods.each(ctx, c, "", metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}, func(pod *corev1.Pod) {
		if isReplica(pod) && ready(pod) {
			ports = append(ports, listHostPorts(pod)...)
		}
	})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}

	slices.SortFunc(ports, func(a, b workloads.Port) int { return cmp.Compare(a.Number, b.Number) })

	return ports, nil
}

// listNodePorts leaves out those without a Ready endpoint, which kube-proxy rejects.
func (c *Cluster) listNodePorts(ctx context.Context, node string) (ports []workloads.Port, _ error) {
	hasEndpoint := map[string]bool{}
	hasLocalEndpoint := map[string]bool{}

	err := endpointSlices.each(ctx, c, "", metav1.ListOptions{}, func(slice *discoveryv1.EndpointSlice) {
		service := slice.Namespace + "/" + slice.Labels[discoveryv1.LabelServiceName]

		for _, e := range slice.Endpoints {
			if isReadyEndpoint(e) {
				hasEndpoint[service] = true
				hasLocalEndpoint[service] = hasLocalEndpoint[service] || (e.NodeName != nil && *e.NodeName == node)
			}
		}
	})
	if err != nil {
		return nil, err
	}

	err = services.each(ctx, c, "", metav1.ListOptions{}, func(s *corev1.Service) {
		name := s.Namespace + "/" + s.Name

		isServed := hasEndpoint[name]
		if s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
			isServed = hasLocalEndpoint[name]
		}

		for _, p := range s.Spec.Ports {
			if isServed && p.NodePort != 0 && p.Protocol == corev1.ProtocolTCP {
				ports = append(ports, workloads.Port{Number: int(p.NodePort), Owner: "Service " + name, IsNodePort: true})
			}
		}
	})

	return ports, err
}

// listHostPorts includes the ports of a pod in the host's network, to which the API server gives a hostPort.
func listHostPorts(pod *corev1.Pod) (ports []workloads.Port) {
	for _, container := range pod.Spec.Containers {
		for _, p := range container.Ports {
			if p.HostPort != 0 && p.Protocol == corev1.ProtocolTCP {
				ports = append(ports, workloads.Port{Number: int(p.HostPort), Owner: workloadOf(pod).ref().String()})
			}
		}
	}

	return ports
}

func (workloadClient) ConnectToPort(ctx context.Context, host string, port int) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return err
	}

	return conn.Close()
}
