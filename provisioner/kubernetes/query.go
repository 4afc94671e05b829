package kubernetes

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ErrNoKind means that the cluster does not have a kind.
var ErrNoKind = errors.New("the cluster has no such kind: see `kubectl api-resources` for its apiVersion and kind, or install its CustomResourceDefinition")

var errSecrets = errors.New("its objects are Secrets, and a check's results appear in events: check another kind")

// Query selects objects of a kind. Empty fields select all of them.
type Query struct {
	// APIVersion and Kind have the form of a manifest, such as apps/v1 and Deployment.
	APIVersion, Kind string
	// Namespace is empty for all namespaces, and for a kind without namespaces.
	Namespace, Name string
	// Selector is a label selector, such as app=ceph.
	Selector string
}

// Find returns the objects that a query selects. It refuses Secrets (I9).
func (c *Cluster) Find(ctx context.Context, q Query) ([]unstructured.Unstructured, error) {
	resource, err := c.resourceOf(ctx, q)
	if err != nil {
		return nil, err
	}
	options := metav1.ListOptions{LabelSelector: q.Selector}
	if q.Name != "" {
		options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, q.Name).String()
	}
	var found []unstructured.Unstructured
	err = eachPage(ctx, c.objects.Resource(resource).Namespace(q.Namespace), options, func(page []unstructured.Unstructured) error {
		found = append(found, page...)
		return nil
	})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the objects of kind "+q.Kind, err)
	}
	return found, nil
}

// resourceOf finds the API resource of a query.
func (c *Cluster) resourceOf(ctx context.Context, q Query) (schema.GroupVersionResource, error) {
	what := fmt.Sprintf("look up the kind %s of %s", q.Kind, q.APIVersion)
	version, err := schema.ParseGroupVersion(q.APIVersion)
	if err != nil {
		return schema.GroupVersionResource{}, fmt.Errorf("%s: %w", what, err)
	}
	resource, namespaced, err := newResources(c).of(ctx, version.WithKind(q.Kind))
	switch {
	case apierrors.IsNotFound(err):
		return resource, fmt.Errorf("%s: %w", what, ErrNoKind)
	case err != nil:
		return resource, fmt.Errorf("%s: %w", what, err)
	case resource.Group == "" && resource.Resource == "secrets":
		return resource, fmt.Errorf("%s: %w", what, errSecrets)
	case !namespaced && q.Namespace != "":
		return resource, fmt.Errorf("%s: the kind is cluster-scoped: omit the namespace", what)
	}
	return resource, nil
}
