package workloads

import "errors"

// ProbePath is a new TCP connection from a probe pod to a TLS server, over which it sends one packet of the largest size.
type ProbePath struct {
	// Name is how the record of a node lists the probe.
	Name string
	// Host is empty for the Service of the Kubernetes API.
	Host string
	Port int
}

// The ways in which a probe of a running pod fails.
var (
	ErrClosed   = errors.New("a new connection fails: check the firewall, the routes and kube-proxy")
	ErrStalled  = errors.New("a connection opens, but a full-size packet is lost: check that the switches carry the MTU of the nodes")
	ErrMisnamed = errors.New("a new pod gets another address for it: check the search domains for a wildcard record")
)

// ProbeFullName is the name of the probe that looks up a Service with the cluster's domain.
const ProbeFullName = "resolve a Service by its full name"

// ProbePathErrors has the failures of a pod that has started, by the Name of a ProbePath or by ProbeFullName.
type ProbePathErrors map[string]error

func (ProbePathErrors) Error() string { return "the probe pod has not reached all of its targets" }
