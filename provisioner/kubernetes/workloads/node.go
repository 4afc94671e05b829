package workloads

import "errors"

// ErrVolumesHidden is returned by Attached if the user of the kubeconfig may drain nodes, but not see their volumes.
var ErrVolumesHidden = errors.New("the kubeconfig has no permission to read the node's volumes")

// KubernetesNode is a Node object.
type KubernetesNode struct {
	Name string
	// Addresses are the addresses of type InternalIP.
	Addresses []string
	// MachineID, SystemUUID and BootID are the values that the kubelet reads from the machine. If a
	// machine gets a new name, it keeps the first two, and a second Node object is left behind
	// (siderolabs/talos#10760).
	MachineID, SystemUUID, BootID string
	// ProviderID is spec.providerID.
	ProviderID string
	// Kubelet is the version of the kubelet, such as v1.36.3.
	Kubelet string
	Labels  map[string]string
	// Ready is the condition Ready.
	Ready bool
	// Unschedulable means that the node is cordoned.
	Unschedulable bool
	// Ours means that this program cordoned the node, because of Reason.
	Ours   bool
	Reason string
	// Taints have the form "value:effect", by their keys.
	Taints map[string]string
	// Pressure has the pressure conditions that are true, such as DiskPressure.
	Pressure []string
	// HasPodCIDR is about spec.podCIDR, and NetworkUp means that a CNI has set the condition NetworkUnavailable to false.
	HasPodCIDR, NetworkUp bool
}

// ErrLocked means that another controller upgrades the cluster.
var ErrLocked = errors.New("another rollout of this cluster is running")
