package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// inventory returns the ConfigMap in which Talos lists the objects that it has created, or nil if there
// is none.
func (c *Cluster) inventory(ctx context.Context) (*corev1.ConfigMap, error) {
	list, err := configMaps.get(ctx, c, constants.KubernetesInventoryNamespace, constants.KubernetesBootstrapManifestsInventoryName)
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil //nolint:nilnil // Talos 1.12 and older
	case err != nil:
		return nil, c.publicFailure(ctx, "read the Talos manifest inventory", err)
	}
	return list, nil
}

// prune deletes the objects of the inventory that were not applied, and updates the inventory.
func (c *Cluster) prune(ctx context.Context, known resources, inventory *corev1.ConfigMap, applied map[string]bool, o SyncOptions, tell func(string)) error {
	listed := map[string]string{}
	for key := range applied {
		listed[key] = ""
	}
	for _, key := range slices.Sorted(maps.Keys(inventory.Data)) {
		if applied[key] || o.Partial {
			listed[key] = ""
			continue
		}
		gone, err := c.pruneObject(ctx, known, key, o, tell)
		if err != nil {
			return err
		}
		if !gone {
			listed[key] = ""
		}
	}
	if o.DryRun || maps.Equal(listed, inventory.Data) {
		return nil
	}
	inventory.Data = listed
	if _, err := configMaps.update(ctx, c, inventory.Namespace, inventory); err != nil {
		return c.publicFailure(ctx, "write the Talos manifest inventory", err)
	}
	return nil
}

// pruneObject deletes an object, and reports whether it is gone. An object that is not marked as a part
// of the inventory stays, because Talos did not create it.
func (c *Cluster) pruneObject(ctx context.Context, known resources, key string, o SyncOptions, tell func(string)) (gone bool, err error) {
	kind, namespace, name := readInventoryKey(key)
	resource, _, err := known.of(ctx, kind)
	if apierrors.IsNotFound(err) {
		return true, nil // the cluster does not have the kind any more
	}
	if err != nil {
		return false, err
	}
	client, what := c.objects.Resource(resource).Namespace(namespace), kind.Kind+" "+name
	object, err := client.Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return true, nil
	case err != nil:
		return false, c.failure(ctx, "read "+what, err)
	case object.GetAnnotations()[annotationInventory] != constants.KubernetesBootstrapManifestsInventoryName:
		o.Rehearsal.leave(what, o)
		tell(what + " is kept: it is no longer in the Talos manifests, but is not annotated as owned by Talos")
		return false, nil
	case o.NoPrune || !o.Rehearsal.mayDelete(key, o.DryRun):
		o.Rehearsal.leave(what, o)
		tell(what + obsoleteStays)
		return false, nil
	}
	background := metav1.DeletePropagationBackground
	options := metav1.DeleteOptions{DryRun: o.dryRun(), PropagationPolicy: &background, Preconditions: metav1.NewUIDPreconditions(string(object.GetUID()))}
	if err := client.Delete(ctx, name, options); err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("%w (`kubectl delete --dry-run=server` %s)", c.failure(ctx, "delete "+what, err), showsAnswer)
	}
	tell(what + o.done("deleted") + ": it is no longer in the Talos manifests")
	return true, nil
}

// rbacGroup is the API group whose names may have colons. A key of a ConfigMap cannot have them.
const rbacGroup = "rbac.authorization.k8s.io"

// inventoryKey returns namespace_name_group_kind (github.com/fluxcd/cli-utils,
// pkg/object/objmetadata.go).
func inventoryKey(object *unstructured.Unstructured) string {
	kind, name := object.GroupVersionKind(), object.GetName()
	if kind.Group == rbacGroup {
		name = strings.ReplaceAll(name, ":", "__")
	}
	return fmt.Sprintf("%s_%s_%s_%s", object.GetNamespace(), name, kind.Group, kind.Kind)
}

// readInventoryKey reads the result of inventoryKey. The kind has no version, because the key has none.
func readInventoryKey(key string) (kind schema.GroupVersionKind, namespace, name string) {
	namespace, rest, _ := strings.Cut(key, "_")
	if at := strings.LastIndexByte(rest, '_'); at >= 0 {
		rest, kind.Kind = rest[:at], rest[at+1:]
	}
	if at := strings.LastIndexByte(rest, '_'); at >= 0 {
		rest, kind.Group = rest[:at], rest[at+1:]
	}
	if kind.Group == rbacGroup {
		rest = strings.ReplaceAll(rest, "__", ":")
	}
	return kind, namespace, rest
}
