package kubernetes

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

// kind is the API resource of a Go type. All requests use the dynamic client. The typed client of
// client-go links every type of Kubernetes, which would double the size of the program.
type kind[T any] schema.GroupVersionResource

// The kinds that this package reads or writes.
var (
	nodes             = kind[corev1.Node](corev1.SchemeGroupVersion.WithResource("nodes"))
	pods              = kind[corev1.Pod](corev1.SchemeGroupVersion.WithResource("pods"))
	events            = kind[corev1.Event](corev1.SchemeGroupVersion.WithResource("events"))
	namespaces        = kind[corev1.Namespace](corev1.SchemeGroupVersion.WithResource("namespaces"))
	secrets           = kind[corev1.Secret](corev1.SchemeGroupVersion.WithResource("secrets"))
	endpointSlices    = kind[discoveryv1.EndpointSlice](discoveryv1.SchemeGroupVersion.WithResource("endpointslices"))
	serviceAccounts   = kind[corev1.ServiceAccount](corev1.SchemeGroupVersion.WithResource("serviceaccounts"))
	configMaps        = kind[corev1.ConfigMap](corev1.SchemeGroupVersion.WithResource("configmaps"))
	volumeClaims      = kind[corev1.PersistentVolumeClaim](corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims"))
	persistentVolumes = kind[corev1.PersistentVolume](corev1.SchemeGroupVersion.WithResource("persistentvolumes"))
	daemonSets        = kind[appsv1.DaemonSet](appsv1.SchemeGroupVersion.WithResource("daemonsets"))
	budgets           = kind[policyv1.PodDisruptionBudget](policyv1.SchemeGroupVersion.WithResource("poddisruptionbudgets"))
	jobs              = kind[batchv1.Job](batchv1.SchemeGroupVersion.WithResource("jobs"))
	leases            = kind[coordinationv1.Lease](coordinationv1.SchemeGroupVersion.WithResource("leases"))
	volumeAttachments = kind[storagev1.VolumeAttachment](storagev1.SchemeGroupVersion.WithResource("volumeattachments"))
)

// in returns the client for a namespace. For a kind without namespaces, and for objects of all
// namespaces, the namespace is empty.
func (k kind[T]) in(c *Cluster, namespace string) dynamic.ResourceInterface {
	return c.objects.Resource(schema.GroupVersionResource(k)).Namespace(namespace)
}

func (k kind[T]) get(ctx context.Context, c *Cluster, namespace, name string) (*T, error) {
	return k.typed(k.in(c, namespace).Get(ctx, name, metav1.GetOptions{}))
}

// list reads the objects of all namespaces that the field selector matches.
func (k kind[T]) list(ctx context.Context, c *Cluster, selector string) ([]T, error) {
	return k.listIn(ctx, c, "", metav1.ListOptions{FieldSelector: selector})
}

func (k kind[T]) listIn(ctx context.Context, c *Cluster, namespace string, options metav1.ListOptions) ([]T, error) {
	var all []T
	err := k.each(ctx, c, namespace, options, func(object *T) { all = append(all, *object) })
	return all, err
}

func (k kind[T]) each(ctx context.Context, c *Cluster, namespace string, options metav1.ListOptions, visit func(*T)) error {
	return eachPage(ctx, k.in(c, namespace), options, func(page []unstructured.Unstructured) error {
		for i := range page {
			object, err := k.typed(&page[i], nil)
			if err != nil {
				return err
			}
			visit(object)
		}
		return nil
	})
}

// pageSize is the largest number of objects in one answer.
const pageSize = 500

// eachPage lists objects and calls visit for each answer. So a large list is never in memory as a whole.
func eachPage(ctx context.Context, client dynamic.ResourceInterface, options metav1.ListOptions, visit func([]unstructured.Unstructured) error) error {
	for options.Limit = pageSize; ; {
		page, err := client.List(ctx, options)
		if err != nil {
			return err
		}
		if err := visit(page.Items); err != nil {
			return err
		}
		if options.Continue = page.GetContinue(); options.Continue == "" {
			return nil
		}
	}
}

func (k kind[T]) create(ctx context.Context, c *Cluster, namespace string, object *T, dryRun ...string) (*T, error) {
	body, err := k.untyped(object)
	if err != nil {
		return nil, err
	}
	return k.typed(k.in(c, namespace).Create(ctx, body, metav1.CreateOptions{FieldManager: manager, DryRun: dryRun}))
}

func (k kind[T]) update(ctx context.Context, c *Cluster, namespace string, object *T) (*T, error) {
	body, err := k.untyped(object)
	if err != nil {
		return nil, err
	}
	return k.typed(k.in(c, namespace).Update(ctx, body, metav1.UpdateOptions{FieldManager: manager}))
}

// typed converts the answer of the API, unless that is an error.
func (k kind[T]) typed(object *unstructured.Unstructured, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	typed := new(T)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed); err != nil {
		return nil, fmt.Errorf("read one of the %s: %w", k.Resource, err)
	}
	return typed, nil
}

// untyped converts an object for a request. The object must have its version and kind.
func (k kind[T]) untyped(object *T) (*unstructured.Unstructured, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, fmt.Errorf("write one of the %s: %w", k.Resource, err)
	}
	return &unstructured.Unstructured{Object: fields}, nil
}
