// Package slimclient is the part of client-go's clientset that the emulators and tests call, with the
// same method names. The whole clientset compiles and links every type of Kubernetes.
// A test that needs another resource adds a method here.
package slimclient

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/rest"
)

// Clientset has a client for each API group.
type Clientset struct {
	core, apps, batch, coordination, policy Group
}

// NewForConfig makes the clients, which share their connections.
func NewForConfig(config *rest.Config) (*Clientset, error) {
	scheme := runtime.NewScheme()
	types := runtime.NewSchemeBuilder(corev1.AddToScheme, appsv1.AddToScheme, batchv1.AddToScheme, coordinationv1.AddToScheme, policyv1.AddToScheme)
	if err := types.AddToScheme(scheme); err != nil {
		return nil, fmt.Errorf("register the types of Kubernetes: %w", err)
	}
	shared := *config
	shared.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	if shared.UserAgent == "" {
		shared.UserAgent = rest.DefaultKubernetesUserAgent()
	}
	transport, err := rest.HTTPClientFor(&shared)
	if err != nil {
		return nil, fmt.Errorf("make a client for %s: %w", config.Host, err)
	}
	c := &Clientset{}
	for group, name := range map[*Group]schema.GroupVersion{
		&c.core: corev1.SchemeGroupVersion, &c.apps: appsv1.SchemeGroupVersion, &c.batch: batchv1.SchemeGroupVersion,
		&c.coordination: coordinationv1.SchemeGroupVersion, &c.policy: policyv1.SchemeGroupVersion,
	} {
		own := shared
		own.GroupVersion, own.APIPath = &name, "/apis"
		if name.Group == "" {
			own.APIPath = "/api"
		}
		group.parameters = runtime.NewParameterCodec(scheme)
		if group.client, err = rest.RESTClientForConfigAndClient(&own, transport); err != nil {
			return nil, fmt.Errorf("make a client for %s: %w", name, err)
		}
	}
	return c, nil
}

// CoreV1 has nodes, namespaces, pods and ConfigMaps.
func (c *Clientset) CoreV1() Group { return c.core }

// AppsV1 has DaemonSets.
func (c *Clientset) AppsV1() Group { return c.apps }

// BatchV1 has Jobs.
func (c *Clientset) BatchV1() Group { return c.batch }

// CoordinationV1 has leases.
func (c *Clientset) CoordinationV1() Group { return c.coordination }

// PolicyV1 has PodDisruptionBudgets and evictions.
func (c *Clientset) PolicyV1() Group { return c.policy }

// Discovery has the server's version, and the paths outside of all groups.
func (c *Clientset) Discovery() Group { return c.core }

// Group is the client of one API group. The server answers "not found" for a resource of another.
type Group struct {
	client     rest.Interface
	parameters runtime.ParameterCodec
}

// RESTClient makes any request.
func (g Group) RESTClient() rest.Interface { return g.client }

// ServerVersion asks the server for its version.
func (g Group) ServerVersion() (*version.Info, error) {
	body, err := g.client.Get().AbsPath("/version").Timeout(time.Minute).DoRaw(context.Background())
	if err != nil {
		return nil, err
	}
	info := &version.Info{}
	return info, json.Unmarshal(body, info)
}

// Nodes is a resource of CoreV1.
func (g Group) Nodes() Resource[corev1.Node, corev1.NodeList] {
	return Resource[corev1.Node, corev1.NodeList]{g, "nodes", ""}
}

// Namespaces is a resource of CoreV1.
func (g Group) Namespaces() Resource[corev1.Namespace, corev1.NamespaceList] {
	return Resource[corev1.Namespace, corev1.NamespaceList]{g, "namespaces", ""}
}

// Pods is a resource of CoreV1.
func (g Group) Pods(namespace string) Resource[corev1.Pod, corev1.PodList] {
	return Resource[corev1.Pod, corev1.PodList]{g, "pods", namespace}
}

// ConfigMaps is a resource of CoreV1.
func (g Group) ConfigMaps(namespace string) Resource[corev1.ConfigMap, corev1.ConfigMapList] {
	return Resource[corev1.ConfigMap, corev1.ConfigMapList]{g, "configmaps", namespace}
}

// DaemonSets is a resource of AppsV1.
func (g Group) DaemonSets(namespace string) Resource[appsv1.DaemonSet, appsv1.DaemonSetList] {
	return Resource[appsv1.DaemonSet, appsv1.DaemonSetList]{g, "daemonsets", namespace}
}

// Jobs is a resource of BatchV1.
func (g Group) Jobs(namespace string) Resource[batchv1.Job, batchv1.JobList] {
	return Resource[batchv1.Job, batchv1.JobList]{g, "jobs", namespace}
}

// Leases is a resource of CoordinationV1.
func (g Group) Leases(namespace string) Resource[coordinationv1.Lease, coordinationv1.LeaseList] {
	return Resource[coordinationv1.Lease, coordinationv1.LeaseList]{g, "leases", namespace}
}

// PodDisruptionBudgets is a resource of PolicyV1.
func (g Group) PodDisruptionBudgets(namespace string) Resource[policyv1.PodDisruptionBudget, policyv1.PodDisruptionBudgetList] {
	return Resource[policyv1.PodDisruptionBudget, policyv1.PodDisruptionBudgetList]{g, "poddisruptionbudgets", namespace}
}

// Evictions is a resource of PolicyV1.
func (g Group) Evictions(namespace string) Evictions { return Evictions{g.client, namespace} }

// Evictions evicts the pods of a namespace.
type Evictions struct {
	client    rest.Interface
	namespace string
}

// Evict deletes a pod if its budgets allow it.
func (e Evictions) Evict(ctx context.Context, eviction *policyv1.Eviction) error {
	return e.client.Post().AbsPath("/api/v1").Namespace(e.namespace).Resource("pods").Name(eviction.Name).SubResource("eviction").Body(eviction).Do(ctx).Error()
}
