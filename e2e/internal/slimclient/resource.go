package slimclient

import (
	"context"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// Resource reads and writes objects of the type T, whose lists have the type L. client-go's gentype
// does the same, but imports its fakes and OpenAPI.
type Resource[T, L any] struct {
	group           Group
	name, namespace string
}

// Get reads an object.
func (r Resource[T, L]) Get(ctx context.Context, name string, o metav1.GetOptions) (*T, error) {
	return result[T](ctx, r.request(http.MethodGet, &o).Name(name))
}

// List reads all objects that the options select.
func (r Resource[T, L]) List(ctx context.Context, o metav1.ListOptions) (*L, error) {
	return result[L](ctx, r.request(http.MethodGet, &o))
}

// Create makes an object.
func (r Resource[T, L]) Create(ctx context.Context, object *T, o metav1.CreateOptions) (*T, error) {
	return result[T](ctx, r.request(http.MethodPost, &o).Body(object))
}

// Update replaces an object, except for its status.
func (r Resource[T, L]) Update(ctx context.Context, object *T, o metav1.UpdateOptions) (*T, error) {
	return result[T](ctx, r.request(http.MethodPut, &o).Name(nameOf(object)).Body(object))
}

// UpdateStatus replaces the status of an object.
func (r Resource[T, L]) UpdateStatus(ctx context.Context, object *T, o metav1.UpdateOptions) (*T, error) {
	return result[T](ctx, r.request(http.MethodPut, &o).Name(nameOf(object)).SubResource("status").Body(object))
}

// Patch changes an object, or one of its subresources.
func (r Resource[T, L]) Patch(ctx context.Context, name string, kind types.PatchType, patch []byte, o metav1.PatchOptions, subresources ...string) (*T, error) {
	return result[T](ctx, r.request(http.MethodPatch, &o).SetHeader("Content-Type", string(kind)).Name(name).SubResource(subresources...).Body(patch))
}

// Delete removes an object.
func (r Resource[T, L]) Delete(ctx context.Context, name string, o metav1.DeleteOptions) error {
	return r.verb(http.MethodDelete).Name(name).Body(&o).Do(ctx).Error()
}

func (r Resource[T, L]) verb(method string) *rest.Request {
	return r.group.client.Verb(method).UseProtobufAsDefault().NamespaceIfScoped(r.namespace, r.namespace != "").Resource(r.name)
}

func (r Resource[T, L]) request(method string, options runtime.Object) *rest.Request {
	return r.verb(method).VersionedParams(options, r.group.parameters)
}

func result[T any](ctx context.Context, request *rest.Request) (*T, error) {
	object := new(T)
	return object, request.Do(ctx).Into(any(object).(runtime.Object))
}

func nameOf(object any) string { return object.(metav1.Object).GetName() }
