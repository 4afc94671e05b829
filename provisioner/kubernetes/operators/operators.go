// Package operators has what a rollout knows about Kubernetes operators: when their data has recovered, which of their pods
// last, and when they allow an eviction (I27). It only reads a cluster.
package operators

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Cluster is the Kubernetes API. Its errors wrap workloads.ErrForbidden if the kubeconfig lacks a permission.
type Cluster interface {
	// ListGroups returns the names of the API groups.
	ListGroups(ctx context.Context) ([]string, error)
	// List visits no object if the API does not have the kind.
	List(ctx context.Context, q Query, visit func(*unstructured.Unstructured) error) error
	// GetFromService requests a path through the API server's proxy. The service has the form name:port.
	GetFromService(ctx context.Context, namespace, service, path string) ([]byte, error)
	// CanMove reports whether the scheduler would let a pod run on another node than its own.
	CanMove(ctx context.Context, pod *corev1.Pod) (bool, error)
}

// Query selects objects in the preferred version of their kind. An empty namespace or selector selects all.
type Query struct {
	Group, Kind         string
	Namespace, Selector string
	// Fields is a field selector.
	Fields string
}

// operator is one row of the table. Only its name and its API group are required.
type operator struct {
	name, group string

	// drivers are the ends of the names of its CSI drivers.
	drivers []string
	// installation, if set, is the kind without an object of which it runs no driver.
	installation string
	// readFaults returns what its data lacks.
	readFaults func(context.Context, Cluster) ([]workloads.Fault, error)

	// lasting are the kinds whose pods run for good, although they do not restart. The pods of ending kinds do one job.
	lasting, ending []string
	// spare are the values of the label app or app.kubernetes.io/component on pods whose absence takes no application down.
	spare []string

	// guarded is the kind whose pods it protects from an eviction until they may go. readRules says when that is.
	guarded   string
	readRules func(context.Context, Cluster) (evictionRule, error)
	// findMigration looks for what it is moving off the node of such a pod, whose owner has the given name.
	findMigration func(ctx context.Context, c Cluster, pod *corev1.Pod, owner string) Migration
}

// evictionRule judges a pod of the guarded kind, whose owner has the given name.
type evictionRule func(pod *corev1.Pod, owner string) Eviction

var table = []operator{
	{
		name: "Rook", group: rookGroup, drivers: []string{"rbd.csi.ceph.com", "cephfs.csi.ceph.com", "nfs.csi.ceph.com"},
		installation: "CephCluster", readFaults: readCephFaults,
		spare: []string{
			"rook-ceph-osd", "rook-ceph-mon", "rook-ceph-mgr", "rook-ceph-mds", "rook-ceph-crashcollector", "rook-ceph-exporter",
			"rook-ceph-operator", "rook-ceph-tools",
		},
	},
	{
		name: "Longhorn", group: longhornGroup, drivers: []string{"driver.longhorn.io"},
		readFaults: readLonghornFaults,
		lasting:    []string{"InstanceManager"},
		guarded:    "InstanceManager", readRules: readLonghornRules, findMigration: findReplicaMigration,
	},
	{
		name: "Piraeus", group: piraeusGroup, drivers: []string{"linstor.csi.linbit.com"},
		installation: "LinstorCluster", readFaults: readLinstorFaults,
		spare: []string{"linstor-satellite"},
	},
	{
		name: "CloudNativePG", group: postgresGroup,
		readFaults: readPostgresFaults,
		guarded:    "Cluster", readRules: readPostgresRules,
	},
	{
		name: "KubeVirt", group: kubeVirtGroup,
		lasting: []string{kindInstance},
		guarded: kindInstance, readRules: readKubeVirtRules, findMigration: findMachineMigration,
	},
	{name: "Kubernetes", group: "batch", ending: []string{"Job"}},
	{name: "Argo Workflows", group: "argoproj.io", ending: []string{"Workflow"}},
	{name: "Tekton", group: "tekton.dev", ending: []string{"TaskRun"}},
	{name: "Actions Runner Controller", group: gitHubGroup, ending: []string{kindRunner}},
}

// findOwner returns the controller of a pod, and its operator. Both are zero if there is none.
func findOwner(pod *corev1.Pod) (metav1.OwnerReference, operator) {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return metav1.OwnerReference{}, operator{}
	}

	group := schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind).Group
	i := slices.IndexFunc(table, func(o operator) bool { return o.group == group })
	if i < 0 {
		return *owner, operator{}
	}

	return *owner, table[i]
}

// list reads objects into a type that has the fields of interest.
func list[T any](ctx context.Context, c Cluster, q Query) ([]T, error) {
	var all []T
	err := c.List(ctx, q, func(object *unstructured.Unstructured) error {
		var typed T
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &typed); err != nil {
			return fmt.Errorf("read the %s %s: %w", q.Kind, object.GetName(), err)
		}

		all = append(all, typed)

		return nil
	})

	return all, err
}

// metadata names an object.
type metadata struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

func (m metadata) String() string { return m.Namespace + "/" + m.Name }
