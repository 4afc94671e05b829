package kubernetes

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Nodes returns all Node objects, sorted by name.
func (c *Cluster) Nodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	list := func() ([]workloads.KubernetesNode, error) { return c.listNodes(ctx) }

	found, err := memo.Ask(ctx, c.endpoint, c.question("nodes"), func() ([]workloads.KubernetesNode, error) {
		return memo.Dial(ctx, c.endpoint, list) // a plan waits only once for an API that is down
	})

	return slices.Clone(found), err
}

// nodePage is a NodeList without the images and the managed fields, which are most of it.
type nodePage struct {
	Metadata metav1.ListMeta `json:"metadata"`
	Items    []struct {
		Metadata struct {
			Name        string            `json:"name"`
			Labels      map[string]string `json:"labels"`
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
		Spec   corev1.NodeSpec `json:"spec"`
		Status struct {
			Addresses  []corev1.NodeAddress   `json:"addresses"`
			Conditions []corev1.NodeCondition `json:"conditions"`
			NodeInfo   corev1.NodeSystemInfo  `json:"nodeInfo"`
		} `json:"status"`
	} `json:"items"`
}

func (c *Cluster) listNodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	found := []workloads.KubernetesNode{}

	for next := ""; ; {
		page, err := c.readNodePage(ctx, next)
		if err != nil {
			return nil, c.publicFailure(ctx, "list the Kubernetes nodes", err)
		}

		for _, item := range page.Items {
			n := corev1.Node{Spec: item.Spec}
			n.Name, n.Labels, n.Annotations = item.Metadata.Name, item.Metadata.Labels, item.Metadata.Annotations
			n.Status = corev1.NodeStatus{Addresses: item.Status.Addresses, Conditions: item.Status.Conditions, NodeInfo: item.Status.NodeInfo}

			found = append(found, nodeOf(&n))
		}

		if next = page.Metadata.Continue; next == "" {
			return found, nil
		}
	}
}

func (c *Cluster) readNodePage(ctx context.Context, continues string) (page nodePage, err error) {
	request := c.requests.Get().AbsPath("/api/v1/nodes").SetHeader("Accept", "application/json").Param("limit", strconv.Itoa(pageSize))
	if continues != "" {
		request = request.Param("continue", continues)
	}

	result := request.Do(ctx)
	if err := result.Error(); err != nil { // unlike Raw, it has the reason that the API server gives
		return page, err
	}

	body, _ := result.Raw()

	err = json.Unmarshal(body, &page)

	return page, err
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

func nodeOf(n *corev1.Node) workloads.KubernetesNode {
	info := n.Status.NodeInfo
	node := workloads.KubernetesNode{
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
