package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/csaupgrade"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

const (
	// annotationStep, followed by the name of a step, has the field manager that the step has used. A successor with the
	// same manager drops it with its first apply. Nothing else tells that successor's fields from the step's.
	annotationStep = "bootstrap.provision.talos/"
	// legacyManager, followed by the name of a step, is the field manager of steps that wrote no annotation.
	legacyManager = "provision-bootstrap-"
	// dryRunManager owns nothing, so its dry run conflicts with every manager.
	dryRunManager = "provision-dry-run"
)

// Conflict is a set of fields that another field manager owns, and that an installation changes or removes.
type Conflict struct {
	// Object is the kind and the name.
	Object  string
	Manager string
	// Fields are paths without values.
	Fields []string
}

func (c Conflict) String() string {
	return fmt.Sprintf("fields of %s that the field manager %s owned were overwritten: %s", c.Object, c.Manager, strings.Join(c.Fields, ", "))
}

// Conflicts returns what Install would overwrite, and changes nothing. With an error, the list is incomplete.
func (c *Cluster) Conflicts(ctx context.Context, manifests []Manifest, o InstallOptions) (all []Conflict, first error) {
	known := newResources(c)
	for _, m := range manifests {
		p, err := c.prepare(ctx, known, m, o)
		if apierrors.IsNotFound(err) { // without its CRD, there is no object
			continue
		} else if err != nil {
			return all, err
		}
		conflicts, err := c.conflictsOf(ctx, p)
		if all = append(all, conflicts...); first == nil {
			first = err
		}
	}
	return all, first
}

// pendingApply is an object that is about to be applied.
type pendingApply struct {
	InstallOptions
	name     string
	quotable bool
	client   dynamic.ResourceInterface
	object   *unstructured.Unstructured
	// live has no fields if the object is new.
	live *unstructured.Unstructured
}

// prepare reads the live object. If the API does not have its kind, apierrors.IsNotFound is true for the error.
func (c *Cluster) prepare(ctx context.Context, known resources, m Manifest, o InstallOptions) (pendingApply, error) {
	p := pendingApply{InstallOptions: o, name: m.Object.GetKind() + " " + m.Object.GetName(), quotable: m.quotable(), object: m.Object.DeepCopy()}
	resource, err := known.place(ctx, p.object, o.Namespace)
	if err != nil {
		return p, fmt.Errorf("apply %s: %w", p.name, err)
	}
	if o.Step != "" {
		SetMetadata(p.object, "annotations", annotationStep+o.Step, o.Manager)
	}
	p.client = c.objects.Resource(resource).Namespace(p.object.GetNamespace())
	if p.live, err = p.client.Get(ctx, p.object.GetName(), metav1.GetOptions{}); apierrors.IsNotFound(err) {
		p.live = &unstructured.Unstructured{}
	} else if err != nil {
		return p, c.failure(ctx, "read "+p.name, err)
	}
	return p, nil
}

// SetMetadata sets one of an object's labels or annotations. Unlike SetLabels, it keeps the others if one is no string, so
// that the API server reports that one.
func SetMetadata(object *unstructured.Unstructured, section, key, value string) {
	if entries, _, _ := unstructured.NestedFieldNoCopy(object.Object, "metadata", section); entries == nil {
		unstructured.RemoveNestedField(object.Object, "metadata", section) // charts often render null
	}
	_ = unstructured.SetNestedField(object.Object, value, "metadata", section, key) // the API server rejects a section that is no map
}

// isOwn reports whether an earlier run of the same step has written an entry of the live object.
func (p pendingApply) isOwn(e metav1.ManagedFieldsEntry) bool {
	switch {
	case e.Operation != metav1.ManagedFieldsOperationApply || e.Subresource != "":
		return false
	case p.Step == "":
		return e.Manager == p.Manager
	}
	return e.Manager == legacyManager+p.Step || e.Manager == p.live.GetAnnotations()[annotationStep+p.Step]
}

// conflictsOf compares the managed fields before and after a dry run. The conflict error of server-side apply would miss
// a successor that has the step's own manager.
func (c *Cluster) conflictsOf(ctx context.Context, p pendingApply) ([]Conflict, error) {
	foreign := slices.DeleteFunc(p.live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return p.isOwn(e) || e.Subresource == "status" })
	if len(foreign) == 0 {
		return nil, nil
	}
	after, err := p.client.Apply(ctx, p.object.GetName(), p.object, metav1.ApplyOptions{FieldManager: dryRunManager, Force: true, DryRun: []string{metav1.DryRunAll}})
	if err != nil {
		return nil, c.applyFailure(ctx, p.name+" as a dry run", p.quotable, err)
	}
	applied := fieldsOf(after, metav1.ManagedFieldsEntry{Manager: dryRunManager, Operation: metav1.ManagedFieldsOperationApply, APIVersion: p.object.GetAPIVersion()})
	var conflicts []Conflict
	for _, e := range foreign {
		kept := fieldsOf(after, e)
		if e.Manager == p.Manager && e.Operation == metav1.ManagedFieldsOperationApply { // the apply replaces this entry
			kept = kept.Intersection(applied)
		}
		if fields := pathsOf(fieldsOf(p.live, e).Leaves().Difference(kept), p.quotable); len(fields) > 0 {
			conflicts = append(conflicts, Conflict{Object: p.name, Manager: e.Manager, Fields: fields})
		}
	}
	return conflicts, nil
}

// fieldsOf returns the fields that the owner of an entry has in an object.
func fieldsOf(object *unstructured.Unstructured, owner metav1.ManagedFieldsEntry) *fieldpath.Set {
	fields := fieldpath.NewSet()
	for _, e := range object.GetManagedFields() {
		if e.Manager == owner.Manager && e.Operation == owner.Operation && e.APIVersion == owner.APIVersion && e.Subresource == owner.Subresource && e.FieldsV1 != nil {
			_ = fields.FromJSON(e.FieldsV1.GetRawReader()) // the API server has encoded it with the same library
		}
	}
	return fields
}

// pathsOf only names the items of a list if the object is quotable, because their values identify them (I9).
func pathsOf(fields *fieldpath.Set, quotable bool) (paths []string) {
	for path := range fields.All() {
		text := ""
		for _, element := range path {
			if quotable || element.FieldName != nil {
				text += element.String()
			} else {
				text += "[]"
			}
		}
		paths = append(paths, text)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// migrateManager gives the step's manager the fields that the step has applied under another one. A field is only removed
// when its last manager drops it, so the old entry would keep every field for ever.
func (c *Cluster) migrateManager(ctx context.Context, p pendingApply) error {
	const former = "provision-former-manager"
	entries := p.live.GetManagedFields()
	names := sets.New[string]()
	for i, e := range entries {
		if p.isOwn(e) && e.Manager != p.Manager {
			// csaupgrade only merges entries of updates, and only one of each name.
			entries[i].Manager, entries[i].Operation = fmt.Sprint(former, i), metav1.ManagedFieldsOperationUpdate
			names.Insert(entries[i].Manager)
		}
	}
	if names.Len() == 0 {
		return nil
	}
	renamed := p.live.DeepCopy()
	renamed.SetManagedFields(entries)
	patch, err := csaupgrade.UpgradeManagedFieldsPatch(renamed, names, p.Manager)
	if err == nil {
		_, err = p.client.Patch(ctx, p.object.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: p.Manager})
	}
	if err != nil {
		return c.failure(ctx, "move the fields of "+p.name+" to the field manager "+p.Manager, err)
	}
	return nil
}
