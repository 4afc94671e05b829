package workloads

import "errors"

// ErrVolumesHidden is returned by Attached if the user of the kubeconfig may drain nodes, but not see their volumes.
var ErrVolumesHidden = errors.New("the kubeconfig has no permission to read the node's volumes")

// KubernetesNode is a Node object.
type KubernetesNode struct {
	Name      string
	Addresses []string
	// Kubelet is the version of the kubelet, such as v1.36.3.
	Kubelet string
	Ready   bool
	// Unschedulable is true if the node is cordoned. Ours is true if this program cordoned it.
	Unschedulable, Ours bool
	// Labels and Taints are by their keys. A taint has the form "value:effect".
	Labels, Taints map[string]string
}

// ErrLocked means that another controller upgrades the cluster.
var ErrLocked = errors.New("another rollout of this cluster is running")
