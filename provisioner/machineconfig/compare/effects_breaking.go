package compare

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// breakage is something that the running cluster depends on.
type breakage struct {
	name, harm string
	// forbidden is true if no flag accepts it.
	forbidden bool
	// rendered is true if Talos writes the value into the manifests of CoreDNS, kube-proxy or Flannel (k8s/control_plane.go).
	rendered bool
}

// BreaksEndpoint is the name in Key.Breaks for another endpoint of the Kubernetes API.
const BreaksEndpoint = "endpoint"

// BreaksHostname is the name in Key.Breaks for another name of the Node.
const BreaksHostname = "hostname"

var (
	breaksEndpoint   = &breakage{name: BreaksEndpoint, harm: "the kubelet moves to a different Kubernetes API endpoint, and kubeconfigs keep the old one", rendered: true}
	breaksIssuer     = &breakage{name: "issuer", harm: "the API server rejects the service account tokens of running pods until they are renewed"}
	breaksSubnets    = &breakage{name: "subnets", harm: "existing Nodes, pods and Services keep addresses of the old subnet", rendered: true}
	breaksDomain     = &breakage{name: "dns-domain", harm: "running pods and their certificates keep the old cluster domain", rendered: true}
	breaksHostname   = &breakage{name: BreaksHostname, harm: "the kubelet registers a new Node, and pods and local volumes stay bound to the old one"}
	breaksVolumes    = &breakage{name: "volumes", harm: "a volume is unmounted or fails, and workloads lose access to its data"}
	breaksKubePrism  = &breakage{name: "kubeprism", harm: "kube-proxy, the CNI and other pods that use KubePrism lose the Kubernetes API at its old port", rendered: true}
	breaksHostDNS    = &breakage{name: "host-dns", harm: "running CoreDNS pods lose their upstream, and resolve no external names until they are recreated"}
	breaksTrust      = &breakage{name: "trust", harm: "clients, tokens or Secrets of a CA or key stop working, or a rotation that the inventory does not have is undone"}
	breaksScheduling = &breakage{name: workloads.BreaksScheduling, harm: "a label or taint changes, and no node matches some workload any more"}
	breaksRole       = &breakage{name: "role", harm: "a control plane cannot become a worker in place, nor the reverse", forbidden: true}
	breaksSecrets    = &breakage{name: "secrets", harm: "the node would leave its cluster, or lose access to the cluster's data", forbidden: true}
	breaksEncryption = &breakage{name: "encryption", harm: "Talos could not open the system volume", forbidden: true}

	breakages = []*breakage{
		breaksEndpoint, breaksIssuer, breaksSubnets, breaksDomain, breaksHostname, breaksVolumes, breaksKubePrism, breaksHostDNS, breaksTrust,
		breaksScheduling, breaksRole, breaksSecrets, breaksEncryption,
	}
)

// breakageNames returns the names of the breakages that match, in a fixed order.
func breakageNames(matches func(*breakage) bool) (names []string) {
	for _, b := range breakages {
		if matches(b) {
			names = append(names, b.name)
		}
	}
	return names
}

// Breaks returns the names of all that the keys break.
func (d Drift) Breaks() []string {
	return breakageNames(func(b *breakage) bool {
		return slices.ContainsFunc(d.Keys, func(k Key) bool { return k.has(b) })
	})
}

// ChangesManifests reports whether the key changes the bootstrap manifests. Some breaking keys do that too.
func (k Key) ChangesManifests() bool {
	return k.Effect == EffectManifests || slices.ContainsFunc(breakages, func(b *breakage) bool { return b.rendered && k.has(b) })
}

func (k Key) has(b *breakage) bool {
	return k.Breaks != "" && slices.Contains(strings.Split(k.Breaks, ","), b.name)
}

// Harm says what happens to a running cluster, for a name in Key.Breaks.
func Harm(name string) string {
	if i := slices.IndexFunc(breakages, func(b *breakage) bool { return b.name == name }); i >= 0 {
		return breakages[i].harm
	}
	return ""
}

// ParseBreaks reads a comma-separated list of breaking changes that a person can accept.
func ParseBreaks(list string) ([]string, error) {
	given := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	known := breakageNames(func(b *breakage) bool { return !b.forbidden })
	for _, name := range given {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%q is not one of %s", name, strings.Join(known, ", "))
		}
	}
	return breakageNames(func(b *breakage) bool { return slices.Contains(given, b.name) }), nil
}
