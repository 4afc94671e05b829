package workloads

import (
	"errors"
	"time"
)

// ProbeName is how the record of a node lists this probe.
const ProbeName = "start a pod"

// ProbePod describes a pod that has to start.
type ProbePod struct {
	Node, Image   string
	Timeout, Poll time.Duration
	// Connect also lets the API server connect to the running pod.
	Connect bool
	// LookupImage, unless empty, runs a second container, which looks up a Service. It must have sh, getent and perl.
	LookupImage string
	// Paths are tried by that container. With HostNetwork, it uses the node's own addresses, and looks nothing up.
	Paths       []ProbePath
	HostNetwork bool
	// DryRun only asks whether the API server would admit it.
	DryRun bool
}

// ErrProbeUnreachable is the result of Connect for a pod that has started, and does not answer.
var ErrProbeUnreachable = errors.New("the API server cannot connect to the probe pod: check the CNI, routes, IP forwarding, firewall and network policies")

// LookupError says why a pod that has started has not looked up a Service.
type LookupError string

func (e LookupError) Error() string { return string(e) }

// The results of a lookup that callers tell apart.
const (
	ErrNoDNS        LookupError = "kube-system has no Service for DNS"
	ErrDNSNotReady  LookupError = "no pod of the cluster's DNS is Ready"
	ErrLookupFailed LookupError = "a new pod does not resolve " + ServiceName + ": check the kubelet's clusterDNS, kube-proxy, the CNI, firewall and network policies"
)

// ServiceName exists in every cluster. The search list in a pod's resolv.conf adds the cluster's domain.
const ServiceName = "kubernetes.default.svc"

// ProbeError says how far a probe pod has come.
type ProbeError struct {
	Problem string
	// Message is in the words of Kubernetes. It may quote the machine config, so Error leaves it out (I9).
	Message string
	// NotCreated means that the API server has refused the pod or has not responded, which says nothing about the node.
	NotCreated bool
}

func (e *ProbeError) Error() string { return e.Problem }

// NodeStatus is what Kubernetes knows about the work of a node.
type NodeStatus struct {
	BootID string
	// NotReady is the message of its Ready condition, unless that is true. It may quote the machine config.
	NotReady string
	// Pressure has the pressure conditions that are true, such as DiskPressure.
	Pressure []string
	// Evicted has the pods that its kubelet has evicted or rejected, as "namespace/name (reason)".
	Evicted []string
	// LeaseRenewed is by the node's clock.
	LeaseRenewed time.Time
}
