package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/e2e/internal/slimclient"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// restConfig returns the settings of a user whom RBAC allows everything.
func (k *kubernetes) restConfig(user string, groups ...string) (*rest.Config, error) {
	kubeconfig, err := k.api.KubeconfigFor(user, append(groups, "system:masters")...)
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("read the API's kubeconfig: %w", err)
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	return config, nil
}

// createManifests creates each object that does not exist, and changes none. From 1.13 on, Talos lists what it has
// seen in an inventory, so an object that somebody deletes does not come back (controllers/k8s/manifest_apply.go).
func (k *kubernetes) createManifests(ctx context.Context, objects *talosnode.Objects) error {
	if len(objects.Manifests) == 0 {
		return nil
	}
	config, err := k.restConfig("talos:admin")
	if err != nil {
		return err
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return err
	}
	inventories := client.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).Namespace(constants.KubernetesInventoryNamespace)
	inventory, err := inventories.Get(ctx, constants.KubernetesBootstrapManifestsInventoryName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		inventory = &unstructured.Unstructured{}
		inventory.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
		inventory.SetName(constants.KubernetesBootstrapManifestsInventoryName)
	} else if err != nil {
		return err
	}
	listed, _, _ := unstructured.NestedStringMap(inventory.Object, "data")
	seen := map[string]string{}
	maps.Copy(seen, listed)
	for _, object := range objects.Manifests {
		if objects.Inventory && isListed(seen, object) {
			continue
		}
		if created, err := createManifest(ctx, client, object.DeepCopy(), objects.Inventory); err == nil {
			seen[inventoryKey(created)] = ""
		} else { // Talos goes on after a bad object too
			k.fleet.config.Log.Warn("Kubernetes refuses a bootstrap manifest", "object", inventoryKey(object), "error", err)
		}
	}
	if !objects.Inventory || maps.Equal(seen, listed) {
		return nil
	}
	inventory.SetManagedFields(nil)
	if err := unstructured.SetNestedStringMap(inventory.Object, seen, "data"); err != nil {
		return err
	}
	_, err = inventories.Apply(ctx, inventory.GetName(), inventory, metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName, Force: true})
	return err
}

// inventoryKey is that of github.com/fluxcd/cli-utils, pkg/object/objmetadata.go.
func inventoryKey(object *unstructured.Unstructured) string {
	kind := object.GroupVersionKind()
	return strings.Join([]string{object.GetNamespace(), strings.ReplaceAll(object.GetName(), ":", "__"), kind.Group, kind.Kind}, "_")
}

// isListed also finds an object that has got the default namespace.
func isListed(inventory map[string]string, object *unstructured.Unstructured) bool {
	_, listed := inventory[inventoryKey(object)]
	_, defaulted := inventory[metav1.NamespaceDefault+inventoryKey(object)]
	return listed || defaulted && object.GetNamespace() == ""
}

// createManifest returns the object as the API has it. A new one is marked as a part of the inventory, if there is one.
func createManifest(ctx context.Context, client dynamic.Interface, object *unstructured.Unstructured, inventory bool) (*unstructured.Unstructured, error) {
	if inventory {
		err := unstructured.SetNestedField(object.Object, constants.KubernetesBootstrapManifestsInventoryName, "metadata", "annotations", "config.k8s.io/owning-inventory")
		if err != nil {
			return nil, err
		}
	}
	resource, _ := meta.UnsafeGuessKindToResource(object.GroupVersionKind())
	created, err := createOnce(ctx, client.Resource(resource).Namespace(object.GetNamespace()), object)
	if err != nil && object.GetNamespace() == "" { // its kind may need one
		return createOnce(ctx, client.Resource(resource).Namespace(metav1.NamespaceDefault), object)
	}
	return created, err
}

func createOnce(ctx context.Context, objects dynamic.ResourceInterface, object *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	existing, err := objects.Get(ctx, object.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return objects.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName})
	}
	return existing, err
}

// labelNode sends labels and taints in one update, and a worker does so as its kubelet (Talos: controllers/k8s/node_apply.go).
// The API's admission plugin NodeRestriction may refuse the whole update, which nothing but Talos' log shows.
func (k *kubernetes) labelNode(ctx context.Context, n talosnode.NodeReport) error {
	name, before := nodeName(n), k.labelled[n.Name]
	if before == nil {
		before = new(talosnode.Objects)
	}
	user, groups := "system:node:"+name, []string{"system:nodes"}
	if n.ControlPlane {
		user, groups = "talos:admin", nil
	}
	config, err := k.restConfig(user, groups...)
	if err != nil {
		return err
	}
	client, err := slimclient.NewForConfig(config)
	if err != nil {
		return err
	}
	node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	relabel(node, before, n.Objects)
	_, err = client.CoreV1().Nodes().Update(ctx, node, metav1.UpdateOptions{FieldManager: "machined"})
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		k.fleet.config.Log.Warn("Kubernetes refuses the labels and taints of a node", "node", name, "error", err)
		return nil
	}
	if err == nil {
		k.labelled[n.Name] = n.Objects
	}
	return err
}

// relabel replaces the labels and taints that Talos has set before.
func relabel(node *corev1.Node, before, now *talosnode.Objects) {
	for key := range before.Labels {
		delete(node.Labels, key)
	}
	for key, value := range now.Labels {
		metav1.SetMetaDataLabel(&node.ObjectMeta, key, value)
	}
	node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, func(t corev1.Taint) bool { return before.Taints[t.Key] != "" || now.Taints[t.Key] != "" })
	for _, key := range slices.Sorted(maps.Keys(now.Taints)) {
		value, effect, found := strings.Cut(now.Taints[key], ":")
		if !found {
			value, effect = "", value
		}
		node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
	}
}
