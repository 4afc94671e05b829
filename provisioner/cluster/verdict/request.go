package verdict

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// HealthRequest describes the cluster for Talos' own check, which adds kube-proxy, CoreDNS and the sizes of memory and
// disks to a verdict. Talos takes each address in a request for its node's only one. So if etcd or a kubelet uses another,
// the request has none, and Talos finds the nodes itself.
func (o Observation) HealthRequest() talos.HealthRequest {
	var request talos.HealthRequest
	for _, n := range o.Nodes {
		host := n.Talos.Host
		switch {
		case n.Object != nil && len(n.Object.Addresses) > 0 && !slices.Contains(n.Object.Addresses, host):
			return talos.HealthRequest{OtherAddresses: true}
		case host == "":
		case n.ControlPlane:
			request.ControlPlanes = append(request.ControlPlanes, host)
		case !n.Talos.Kubernetes.Unregistered: // Talos expects a Node object of each worker that it is told about
			request.Workers = append(request.Workers, host)
		}
	}
	if slices.ContainsFunc(o.Etcd.Members, func(m talos.Member) bool { return !m.At(request.ControlPlanes) }) {
		return talos.HealthRequest{OtherAddresses: true}
	}
	return request
}
