package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// NodeStatus reads the conditions, the failed pods and the Lease of a node.
func (u Upgrader) NodeStatus(ctx context.Context, node string) (workloads.NodeStatus, error) {
	c := u.Cluster
	object, err := nodes.get(ctx, c, "", node)
	if err != nil {
		return workloads.NodeStatus{}, c.publicFailure(ctx, "read the Node object "+node, err)
	}
	status := workloads.NodeStatus{BootID: object.Status.NodeInfo.BootID, Pressure: listPressure(object)}
	for _, condition := range object.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status != corev1.ConditionTrue {
			status.NotReady = cmp.Or(condition.Message, condition.Reason)
		}
	}
	failed, err := pods.list(ctx, c, "status.phase=Failed,spec.nodeName="+node)
	if err != nil {
		return status, c.publicFailure(ctx, "list the failed pods of the node "+node, err)
	}
	for i := range failed {
		if pod := &failed[i]; isEvictedByNode(pod) && pod.Labels[labelName] != probeName {
			status.Evicted = append(status.Evicted, fmt.Sprintf("%s/%s (%s)", pod.Namespace, pod.Name, pod.Status.Reason))
		}
	}
	// A kubeconfig that may not read the Lease only costs time: the node then gets the full probation.
	if lease, err := leases.get(ctx, c, corev1.NamespaceNodeLease, node); err == nil && lease.Spec.RenewTime != nil {
		status.LeaseRenewed = lease.Spec.RenewTime.Time
	}
	return status, nil
}

func listPressure(n *corev1.Node) (names []string) {
	kinds := []corev1.NodeConditionType{corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure}
	for _, c := range n.Status.Conditions {
		if c.Status == corev1.ConditionTrue && slices.Contains(kinds, c.Type) {
			names = append(names, string(c.Type))
		}
	}
	return names
}

// isEvictedByNode is false for a pod that has failed by its own exit code, deadline or storage limit. A kubelet that restarts
// admits all pods again, and rejects those that no longer fit (Kubernetes' pkg/kubelet/eviction/helpers.go, and rejectPod).
func isEvictedByNode(pod *corev1.Pod) bool {
	return strings.HasPrefix(pod.Status.Message, "The node was low on") || strings.HasPrefix(pod.Status.Message, "Pod was rejected")
}
