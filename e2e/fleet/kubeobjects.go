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

// createManifests creates each object that does not exist, and changes none. From 1.13 on, Talos remembers what it has
// seen, so an object that somebody deletes does not come back (controllers/k8s/manifest_apply.go).
func (k *kubernetes) createManifests(ctx context.Context, manifests []*unstructured.Unstructured) error {
	var client dynamic.Interface
	for _, object := range manifests {
		key := object.GroupVersionKind().GroupKind().String() + "/" + object.GetNamespace() + "/" + object.GetName()
		if k.created[key] {
			continue
		}
		if client == nil {
			config, err := k.restConfig("talos:admin")
			if err != nil {
				return err
			}
			if client, err = dynamic.NewForConfig(config); err != nil {
				return err
			}
		}
		resource, _ := meta.UnsafeGuessKindToResource(object.GroupVersionKind())
		err := createOnce(ctx, client.Resource(resource).Namespace(object.GetNamespace()), object)
		if err != nil && object.GetNamespace() == "" { // its kind may need one
			err = createOnce(ctx, client.Resource(resource).Namespace(metav1.NamespaceDefault), object)
		}
		if k.created[key] = err == nil; err != nil { // Talos goes on after a bad object too
			k.fleet.config.Log.Warn("Kubernetes refuses a bootstrap manifest", "object", key, "error", err)
		}
	}
	return nil
}

func createOnce(ctx context.Context, objects dynamic.ResourceInterface, object *unstructured.Unstructured) error {
	_, err := objects.Get(ctx, object.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		_, err = objects.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName})
	}
	return err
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
