package standins

import (
	"context"
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

func storageResource(name string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1", Resource: name}
}

// addDriver registers a CSI driver on all nodes until the test ends, as their kubelets do.
func (c *Cluster) addDriver(t testing.TB, name string) {
	t.Helper()
	c.Apply(t, "csi-drivers", fmt.Sprintf("{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: %s}, spec: {attachRequired: true}}", name))

	for _, node := range read(c, func() view { return c.view }).nodes {
		c.setNodeDrivers(t, name, node.Name, fmt.Sprintf("{name: %s, nodeID: %s}", name, node.Name))
		t.Cleanup(func() { c.setNodeDrivers(t, name, node.Name, "") })
	}
}

// setNodeDrivers leaves the entries of other field managers.
func (c *Cluster) setNodeDrivers(t testing.TB, manager, node, drivers string) {
	t.Helper()
	body := fmt.Appendf(nil, "{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: %s}, spec: {drivers: [%s]}}", node, drivers)

	poll(t, "the CSINode "+node, func(ctx context.Context) error {
		_, err := c.client.Resource(storageResource("csinodes")).Patch(ctx, node, types.ApplyYAMLPatchType, body, metav1.PatchOptions{FieldManager: manager})
		return err
	})
}
