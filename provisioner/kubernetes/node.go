package kubernetes

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Node is a Node object.
type Node struct {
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

// Nodes returns all Node objects, sorted by name.
func (c *Cluster) Nodes(ctx context.Context) ([]Node, error) {
	objects, err := nodes.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the Kubernetes nodes", err)
	}
	found := make([]Node, 0, len(objects))
	for i := range objects {
		found = append(found, nodeOf(&objects[i]))
	}
	return found, nil
}

// DeleteNode deletes a Node object, so that Kubernetes starts no pods on the machine any more. It does
// nothing if the object does not exist.
func (c *Cluster) DeleteNode(ctx context.Context, node string) error {
	err := nodes.in(c, "").Delete(ctx, node, metav1.DeleteOptions{})
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return c.publicFailure(ctx, "delete the Node object "+node, err)
}

func nodeOf(n *corev1.Node) Node {
	info := n.Status.NodeInfo
	node := Node{
		Name: n.Name, MachineID: info.MachineID, SystemUUID: info.SystemUUID, BootID: info.BootID, ProviderID: n.Spec.ProviderID,
		Kubelet: info.KubeletVersion, Labels: n.Labels, Unschedulable: n.Spec.Unschedulable, Pressure: listPressure(n),
		Ready: slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}),
		HasPodCIDR: n.Spec.PodCIDR != "",
		NetworkUp: slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionFalse
		}),
	}
	if cordonedByUs(n) {
		node.Ours, node.Reason = true, n.Annotations[annotationReason]
	}
	for _, t := range n.Spec.Taints {
		if node.Taints == nil {
			node.Taints = map[string]string{}
		}
		node.Taints[t.Key] = t.Value + ":" + string(t.Effect)
	}
	for _, address := range n.Status.Addresses {
		if address.Type == corev1.NodeInternalIP {
			node.Addresses = append(node.Addresses, address.Address)
		}
	}
	return node
}
