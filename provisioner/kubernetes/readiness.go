package kubernetes

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
)

// Readiness is Nodes for a caller that polls: it sends one request, and fills in only Name, Addresses, Kubelet, Pressure and
// Ready. It skips the images and managed fields, which are most of a Node.
func (c *Cluster) Readiness(ctx context.Context) ([]Node, error) {
	var list struct {
		Items []struct {
			Metadata struct {
				Name        string            `json:"name"`
				Annotations map[string]string `json:"annotations"`
			} `json:"metadata"`
			Spec struct {
				Unschedulable bool `json:"unschedulable"`
			} `json:"spec"`
			Status struct {
				Addresses  []corev1.NodeAddress   `json:"addresses"`
				Conditions []corev1.NodeCondition `json:"conditions"`
				NodeInfo   corev1.NodeSystemInfo  `json:"nodeInfo"`
			} `json:"status"`
		} `json:"items"`
	}
	body, err := c.requests.Get().AbsPath("/api/v1/nodes").SetHeader("Accept", "application/json").Do(ctx).Raw()
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	if err != nil {
		return nil, c.publicFailure(ctx, "list the Kubernetes nodes", err)
	}
	found := make([]Node, 0, len(list.Items))
	for _, item := range list.Items {
		n := corev1.Node{Status: corev1.NodeStatus{Addresses: item.Status.Addresses, Conditions: item.Status.Conditions, NodeInfo: item.Status.NodeInfo}}
		n.Name, n.Annotations, n.Spec.Unschedulable = item.Metadata.Name, item.Metadata.Annotations, item.Spec.Unschedulable
		found = append(found, nodeOf(&n))
	}
	return found, nil
}
