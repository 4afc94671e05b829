package kubernetes

import (
	"cmp"
	"context"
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

// ApplyManifests updates the objects that Talos created at the bootstrap of the cluster. Like `talosctl
// upgrade-k8s`, it uses server-side apply with the name of Talos. Talos 1.13 and later keeps an
// inventory of these objects. If there is one, ApplyManifests updates it, and deletes the objects of the
// inventory that are not in objects any more. tell gets a line for each object that was changed,
// deleted, or left alone because it belongs to another inventory.
func (c *Cluster) ApplyManifests(ctx context.Context, objects []map[string]any, tell func(string)) error {
	return c.SyncManifests(ctx, objects, SyncOptions{}, tell)
}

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

// SyncManifests is ApplyManifests with options.
func (c *Cluster) SyncManifests(ctx context.Context, objects []map[string]any, o SyncOptions, tell func(string)) error {
	inventory, err := c.inventory(ctx)
	if err != nil {
		return err
	}
	known := newResources(c)
	applied := map[string]bool{}
	for _, object := range sortByStage(objects) {
		// applyManifest changes the object, so it gets a copy.
		key, err := c.applyManifest(ctx, known, (&unstructured.Unstructured{Object: object}).DeepCopy(), inventory != nil, o, tell)
		if err != nil {
			return err
		}
		applied[key] = true
	}
	o.Rehearsal.begin(applied, o.DryRun)
	if inventory == nil {
		o.Rehearsal.nameDropped(applied, o, tell)
		return nil
	}
	return c.prune(ctx, known, inventory, applied, o, tell)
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

// applyManifest applies one object, and returns its key in the inventory. If hasInventory is true, it
// also marks the object as a part of the inventory.
func (c *Cluster) applyManifest(ctx context.Context, known resources, object *unstructured.Unstructured, hasInventory bool, o SyncOptions, tell func(string)) (string, error) {
	name := object.GetKind() + " " + object.GetName()
	resource, err := known.place(ctx, object, "")
	if err != nil {
		return "", fmt.Errorf("apply the bootstrap manifest %s: %w", name, err)
	}
	key := inventoryKey(object)
	client := c.objects.Resource(resource).Namespace(object.GetNamespace())
	before, err := client.Get(ctx, object.GetName(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) && o.DryRun: // its namespace may be missing too
		tell(name + " will be created")
		return key, nil
	case apierrors.IsNotFound(err):
		before = &unstructured.Unstructured{}
	case err != nil:
		return "", c.failure(ctx, "read "+name, err)
	}
	if owner := before.GetAnnotations()[annotationInventory]; owner != "" && owner != constants.KubernetesBootstrapManifestsInventoryName {
		tell(name + " is skipped: it belongs to the inventory " + owner)
		return key, nil
	}
	if hasInventory {
		annotations := maps.Clone(object.GetAnnotations())
		if annotations == nil {
			annotations = map[string]string{}
		}
		annotations[annotationInventory] = constants.KubernetesBootstrapManifestsInventoryName
		object.SetAnnotations(annotations)
	}
	after, err := client.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName, Force: true, DryRun: o.dryRun()})
	if err != nil {
		return "", c.failure(ctx, "apply the bootstrap manifest "+name, err)
	}
	if after.GetResourceVersion() != before.GetResourceVersion() || o.DryRun && !sameContent(before, after) {
		tell(name + o.done("updated"))
	}
	return key, nil
}

// sameContent ignores who owns which field. A dry run keeps the version of an object, so only the content shows a change.
func sameContent(a, b *unstructured.Unstructured) bool {
	a.SetManagedFields(nil)
	b.SetManagedFields(nil)
	return reflect.DeepEqual(a.Object, b.Object)
}
