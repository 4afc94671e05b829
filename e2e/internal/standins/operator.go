package standins

import (
	"context"
	"embed"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/template"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

//go:embed manifests
var manifests embed.FS

// ownerUID in a manifest stands for the UID of the object's owner, which must come before it.
const ownerUID = "OWNER_UID"

// operator makes the cluster have the objects of a manifest, which it renders anew in each round. It applies what has
// changed, creates the pods that are missing, and deletes what the manifest no longer has.
type operator struct {
	namespace string
	manifest  *template.Template
	// state is the data of the manifest, and step advances it.
	state any
	step  func(context.Context, view)
	// leavesPods means that an evicted pod is not created again.
	leavesPods bool

	client dynamic.Interface
	// applied has the objects by the text of their documents.
	applied map[string]*object
	err     error
}

type object = unstructured.Unstructured

// parseManifest knows the files of the folder manifests by their names.
func parseManifest(t testing.TB, text string) *template.Template {
	t.Helper()
	functions := template.FuncMap{"crd": defineResource, "list": func(items ...string) []string { return items }}
	manifest, err := template.Must(template.New("").Funcs(functions).ParseFS(manifests, "manifests/*")).Parse(text)
	if err != nil {
		t.Fatal(err)
	}

	return manifest
}

func loadManifest(t testing.TB, file string) *template.Template {
	t.Helper()

	return parseManifest(t, "").Lookup(file)
}

// defineResource returns a CRD that takes any fields. It has no subresource for the status, so that one request writes everything.
func defineResource(group, version, kind, scope string) string {
	const crd = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[5]s.%[1]s}
spec:
  group: %[1]s
  scope: %[4]s
  names: {kind: %[3]s, plural: %[5]s}
  versions: [{name: %[2]s, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`

	return fmt.Sprintf(crd, group, version, kind, scope, strings.ToLower(kind)+"s")
}

func (o *operator) reconcile(ctx context.Context, v view) error {
	if o.step != nil {
		o.step(ctx, v)
	}

	var text strings.Builder
	fmt.Fprintf(&text, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}\n---\n", o.namespace)
	if err := o.manifest.Execute(&text, o.state); err != nil {
		return err
	}

	var documents []string
	for document := range strings.SplitSeq(text.String(), "\n---\n") {
		if strings.Contains(document, "apiVersion") {
			documents = append(documents, strings.TrimSpace(document))
		}
	}

	for _, document := range documents {
		if err := o.ensure(ctx, v, document); err != nil {
			return fmt.Errorf("%w in:\n%s", err, document)
		}
	}

	return o.deleteOthers(ctx, documents)
}

func (o *operator) ensure(ctx context.Context, v view, document string) error {
	if known := o.applied[document]; known != nil && !o.isMissingPod(v, known) {
		return nil
	}

	wanted, err := o.parseWithOwner(document)
	if err != nil {
		return err
	}

	applied, err := o.resourceOf(wanted).Apply(ctx, wanted.GetName(), wanted, metav1.ApplyOptions{FieldManager: "operator", Force: true})
	if err != nil {
		return err
	}

	earlier, _ := o.findApplied(wanted.GetKind(), wanted.GetName())
	delete(o.applied, earlier)
	o.applied[document] = applied

	return nil
}

func (o *operator) isMissingPod(v view, known *object) bool {
	return known.GetKind() == "Pod" && !o.leavesPods && v.findPod(o.namespace, known.GetName()) == nil
}

func (o *operator) parseWithOwner(document string) (*object, error) {
	var parsed object
	if err := yaml.Unmarshal([]byte(document), &parsed); err != nil {
		return nil, err
	}

	owners := parsed.GetOwnerReferences()
	if len(owners) == 0 {
		return &parsed, nil
	}

	_, owner := o.findApplied(owners[0].Kind, owners[0].Name)
	if owner == nil {
		return nil, fmt.Errorf("there is no %s %s", owners[0].Kind, owners[0].Name)
	}

	document = strings.ReplaceAll(document, ownerUID, string(owner.GetUID()))
	return &parsed, yaml.Unmarshal([]byte(document), &parsed)
}

func (o *operator) findApplied(kind, name string) (document string, found *object) {
	for document, applied := range o.applied {
		if applied.GetKind() == kind && applied.GetName() == name {
			return document, applied
		}
	}

	return "", nil
}

// deleteOthers leaves CRDs, as Helm does, and namespaces, which no controller here would finish.
func (o *operator) deleteOthers(ctx context.Context, documents []string) error {
	for document, applied := range o.applied {
		stays := applied.GetKind() == "CustomResourceDefinition" || applied.GetKind() == "Namespace"
		if stays || slices.Contains(documents, document) {
			continue
		}

		err := o.resourceOf(applied).Delete(ctx, applied.GetName(), metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete the %s %s: %w", applied.GetKind(), applied.GetName(), err)
		}

		delete(o.applied, document)
	}

	return nil
}

func (o *operator) resourceOf(of *object) dynamic.ResourceInterface {
	resource, _ := meta.UnsafeGuessKindToResource(of.GroupVersionKind())

	switch of.GetKind() {
	case "Namespace", "CustomResourceDefinition", "ValidatingWebhookConfiguration",
		"PersistentVolume", "CSIDriver", "VolumeAttachment", "LinstorCluster", "LinstorSatellite":
		return o.client.Resource(resource)
	default:
		return o.client.Resource(resource).Namespace(o.namespace)
	}
}
