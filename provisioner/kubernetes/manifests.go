package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// annotationInventory says which inventory an object belongs to. kubectl and Talos use it too.
const annotationInventory = "config.k8s.io/owning-inventory"

// SyncOptions limit what SyncManifests does.
type SyncOptions struct {
	// DryRun changes nothing, and tells what would be done.
	DryRun bool
	// NoPrune deletes nothing. The objects stay in the inventory, so that a later upgrade can delete them.
	NoPrune bool
	// Partial means that some manifests are missing, so it is unknown what is obsolete. It implies NoPrune.
	Partial bool
	// Rehearsal, unless it is nil, ties a real run to the dry run before it.
	Rehearsal *Rehearsal
}

// done returns the words for something that is done, or that would be done.
func (o SyncOptions) done(what string) string {
	if o.DryRun {
		return " will be " + what
	}
	return " is " + what
}

func (o SyncOptions) dryRun() []string {
	if o.DryRun {
		return []string{metav1.DryRunAll}
	}
	return nil
}

// SyncManifests updates the objects that Talos created at the bootstrap of the cluster. Like `talosctl
// upgrade-k8s`, it uses server-side apply with the name of Talos. Talos 1.13 and later keeps an
// inventory of these objects. If there is one, SyncManifests updates it, and deletes the objects of the
// inventory that are not in objects any more. tell gets a line for each object that was changed,
// deleted, or left alone because it belongs to another inventory. The error can be a *RejectedError.
func (c *Cluster) SyncManifests(ctx context.Context, objects []map[string]any, o SyncOptions, tell func(string)) error {
	inventory, err := c.inventory(ctx)
	if err != nil {
		return err
	}
	known := newResources(c)
	applied, err := c.applyAll(ctx, known, objects, inventory != nil, o, tell)
	if _, rejected := errors.AsType[*RejectedError](err); rejected {
		o.Partial = true // the object that stays as it is may need an obsolete one
	} else if err != nil {
		return err
	}
	o.Rehearsal.begin(applied, o.DryRun)
	if inventory == nil {
		o.Rehearsal.nameDropped(applied, o, tell)
		return err
	}
	return cmp.Or(c.prune(ctx, known, inventory, applied, o, tell), err)
}

// applyAll returns the inventory keys of the objects. It continues after one that is rejected.
func (c *Cluster) applyAll(ctx context.Context, known resources, objects []map[string]any, hasInventory bool, o SyncOptions, tell func(string)) (map[string]bool, error) {
	keys := map[string]bool{}
	var reasons []string
	newSchemas := map[string]bool{} // the API groups whose CRDs change, so that the API may judge by the old ones
	for _, fields := range sortByStage(objects) {
		object := (&unstructured.Unstructured{Object: fields}).DeepCopy() // applyManifest changes it
		changed, err := c.applyManifest(ctx, known, object, hasInventory, o, tell)
		keys[inventoryKey(object)] = true
		_, rejected := errors.AsType[rejection](err)
		switch newSchema := newSchemas[object.GroupVersionKind().Group]; {
		case changed && object.GetKind() == kindCRD:
			group, _, _ := unstructured.NestedString(fields, "spec", "group")
			newSchemas[group] = true
		case rejected && !newSchema:
			reasons = append(reasons, err.Error())
		case o.DryRun && (rejected || apierrors.IsNotFound(err)):
			tell(object.GetKind() + " " + object.GetName() + " is unchecked: the cluster does not have its current schema yet")
		case err != nil && len(reasons) > 0 && !errors.Is(err, ErrUnreachable): // perhaps its namespace was rejected
			reasons = append(reasons, err.Error())
		case err != nil:
			return nil, err
		}
	}
	if len(reasons) > 0 {
		return keys, &RejectedError{Reasons: reasons}
	}
	return keys, nil
}

// stages are the kinds that other objects depend on, in the order in which they are applied. All other
// kinds follow.
var stages = []string{"Namespace", "CustomResourceDefinition", "ConfigMap", "Secret", "ServiceAccount"}

func stageOf(kind string) int {
	if at := slices.Index(stages, kind); at >= 0 {
		return at
	}
	return len(stages)
}

func sortByStage(objects []map[string]any) []map[string]any {
	stage := func(object map[string]any) int {
		kind, _ := object["kind"].(string)
		return stageOf(kind)
	}
	return slices.SortedStableFunc(slices.Values(objects), func(a, b map[string]any) int { return cmp.Compare(stage(a), stage(b)) })
}

// applyManifest applies one object, and reports whether it has changed. If hasInventory is true, it
// also marks the object as a part of the inventory.
func (c *Cluster) applyManifest(ctx context.Context, known resources, object *unstructured.Unstructured, hasInventory bool, o SyncOptions, tell func(string)) (bool, error) {
	name := object.GetKind() + " " + object.GetName()
	resource, err := known.place(ctx, object, "")
	if err != nil {
		return false, fmt.Errorf("apply the bootstrap manifest %s: %w", name, err)
	}
	client := c.objects.Resource(resource).Namespace(object.GetNamespace())
	before, err := client.Get(ctx, object.GetName(), metav1.GetOptions{})
	isNew := apierrors.IsNotFound(err)
	switch {
	case isNew:
		before = &unstructured.Unstructured{}
	case err != nil:
		return false, c.failure(ctx, "read "+name, err)
	}
	if owner := before.GetAnnotations()[annotationInventory]; owner != "" && owner != constants.KubernetesBootstrapManifestsInventoryName {
		tell(name + " is skipped: it belongs to the inventory " + owner)
		return false, nil
	}
	if hasInventory {
		setAnnotation(object, annotationInventory, constants.KubernetesBootstrapManifestsInventoryName)
	}
	if !isNew && object.GetKind() == "ConfigMap" {
		if err := c.stampConfigMap(ctx, before, object); err != nil {
			return false, err
		}
	}
	after, err := client.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName, Force: true, DryRun: o.dryRun()})
	if err != nil {
		err = c.manifestFailure(ctx, name, isNew, o.DryRun, err)
	}
	switch {
	case err != nil:
		return false, err
	case isNew && o.DryRun:
		tell(name + " will be created")
	case after.GetResourceVersion() != before.GetResourceVersion() || o.DryRun && !sameContent(before, after):
		tell(name + o.done("updated"))
	default:
		return false, nil
	}
	return true, nil
}

func setAnnotation(object *unstructured.Unstructured, key, value string) {
	annotations := map[string]string{}
	maps.Copy(annotations, object.GetAnnotations())
	annotations[key] = value
	object.SetAnnotations(annotations)
}

// sameContent ignores who owns which field. A dry run keeps the version of an object, so only the content shows a change.
func sameContent(a, b *unstructured.Unstructured) bool {
	a.SetManagedFields(nil)
	b.SetManagedFields(nil)
	return reflect.DeepEqual(a.Object, b.Object)
}
