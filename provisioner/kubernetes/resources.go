package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// resources finds the API resource of a kind. It keeps the answers of the API.
type resources struct {
	cluster *Cluster
	lists   map[schema.GroupVersion]*metav1.APIResourceList
}

func newResources(c *Cluster) resources {
	return resources{cluster: c, lists: map[schema.GroupVersion]*metav1.APIResourceList{}}
}

// of returns the resource of a kind. If the kind has no version, it uses the preferred version of the
// API. If the API does not have the kind, apierrors.IsNotFound is true for the error.
func (r resources) of(ctx context.Context, kind schema.GroupVersionKind) (resource schema.GroupVersionResource, namespaced bool, err error) {
	path := "/apis/" + kind.Group
	switch {
	case kind.Group == "":
		path, kind.Version = "/api", cmp.Or(kind.Version, "v1")
	case kind.Version == "":
		var group metav1.APIGroup
		if err := r.read(ctx, path, &group); err != nil {
			return resource, false, err
		}
		kind.Version = group.PreferredVersion.Version
	}
	at := kind.GroupVersion()
	if r.lists[at] == nil {
		list := &metav1.APIResourceList{}
		if err := r.read(ctx, path+"/"+kind.Version, list); err != nil {
			return resource, false, err
		}
		r.lists[at] = list
	}
	for _, known := range r.lists[at].APIResources {
		if known.Kind == kind.Kind && !strings.Contains(known.Name, "/") {
			return at.WithResource(known.Name), known.Namespaced, nil
		}
	}
	return resource, false, apierrors.NewNotFound(schema.GroupResource{Group: kind.Group, Resource: kind.Kind}, "")
}

// place returns the resource of an object, and makes its namespace fit its kind. Without one, it gets the given or the default namespace.
func (r resources) place(ctx context.Context, object *unstructured.Unstructured, namespace string) (schema.GroupVersionResource, error) {
	resource, namespaced, err := r.of(ctx, object.GroupVersionKind())
	if namespace = cmp.Or(object.GetNamespace(), namespace, metav1.NamespaceDefault); !namespaced {
		namespace = ""
	}
	object.SetNamespace(namespace)
	return resource, err
}

func (r resources) read(ctx context.Context, path string, into any) error {
	body, err := r.cluster.requests.Get().AbsPath(path).Do(ctx).Raw()
	if err != nil {
		return r.cluster.publicFailure(ctx, "read the API resources at "+path, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("read the API resources at %s: %w", path, err)
	}
	return nil
}
