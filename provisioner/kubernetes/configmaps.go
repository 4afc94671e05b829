package kubernetes

import (
	"cmp"
	"context"
	"reflect"
	"regexp"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// annotationDataChanged is when a manifest step last changed the data of a ConfigMap. It is written together with the data, so
// a kill cannot lose it (I8). The times in managedFields also move with a label or a new owner.
const annotationDataChanged = "provision.talos/data-changed"

// reloadPlugin matches the line of a Corefile with which CoreDNS follows its changes.
var reloadPlugin = regexp.MustCompile(`(?m)^\s*reload\b`)

// stampConfigMap sets annotationDataChanged in the manifest of a ConfigMap that exists.
func (c *Cluster) stampConfigMap(ctx context.Context, before, manifest *unstructured.Unstructured) error {
	if stamp := before.GetAnnotations()[annotationDataChanged]; stamp != "" {
		setAnnotation(manifest, annotationDataChanged, stamp)
	}
	corefile, _, _ := unstructured.NestedString(before.Object, "data", "Corefile")
	if hasSameData(before, manifest) || reloadPlugin.MatchString(corefile) {
		return nil
	}
	// The difference may be a key of another owner, which stays. The real request reports an error.
	options := metav1.ApplyOptions{FieldManager: constants.KubernetesFieldManagerName, Force: true, DryRun: []string{metav1.DryRunAll}}
	after, err := configMaps.in(c, manifest.GetNamespace()).Apply(ctx, manifest.GetName(), manifest, options)
	if err == nil && hasSameData(before, after) {
		return nil
	}
	now, err := c.ServerTime(ctx)
	if err != nil {
		return err
	}
	setAnnotation(manifest, annotationDataChanged, now.UTC().Format(time.RFC3339))
	return nil
}

func hasSameData(a, b *unstructured.Unstructured) bool {
	return reflect.DeepEqual(a.Object["data"], b.Object["data"]) && reflect.DeepEqual(a.Object["binaryData"], b.Object["binaryData"])
}

// FindRestarts returns the workloads of some manifests that have a pod which is older than the data of one of its ConfigMaps.
func (c *Cluster) FindRestarts(ctx context.Context, objects []map[string]any) (due []workloads.Restart, err error) {
	for _, fields := range objects {
		o := unstructured.Unstructured{Object: fields}
		if o.GroupVersionKind().Group != appsv1.GroupName || o.GetKind() == "ReplicaSet" { // kubectl cannot restart that
			continue
		}
		r := workloads.Restart{Kind: o.GetKind(), Namespace: cmp.Or(o.GetNamespace(), metav1.NamespaceDefault), Name: o.GetName()}
		r.Changed, err = c.readLastDataChange(ctx, r.Namespace, listConfigMapNames(fields["spec"]))
		if err != nil {
			return nil, err
		}
		if !r.Changed.IsZero() && !c.HasRestarted(ctx, r) {
			due = append(due, r)
		}
	}
	return due, nil
}

// listConfigMapNames returns the ConfigMaps that a part of a spec hands to a container, in a variable or a volume.
func listConfigMapNames(value any) (names []string) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			names = append(names, listConfigMapNames(item)...)
		}
	case map[string]any:
		for key, child := range v {
			name, _, _ := unstructured.NestedString(v, key, "name")
			if name != "" && slices.Contains([]string{"configMap", "configMapRef", "configMapKeyRef"}, key) {
				names = append(names, name)
			}
			names = append(names, listConfigMapNames(child)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readLastDataChange returns the zero time if none of the ConfigMaps has annotationDataChanged.
func (c *Cluster) readLastDataChange(ctx context.Context, namespace string, names []string) (last time.Time, _ error) {
	for _, name := range names {
		object, err := configMaps.get(ctx, c, namespace, name)
		if apierrors.IsNotFound(err) { // it may be optional
			continue
		}
		if err != nil {
			return last, c.publicFailure(ctx, "read the ConfigMap "+name, err)
		}
		changed, _ := time.Parse(time.RFC3339, object.Annotations[annotationDataChanged])
		if changed.After(last) {
			last = changed
		}
	}
	return last, nil
}

// HasRestarted reports whether all pods of a workload are known to have started after the change of its ConfigMap.
func (c *Cluster) HasRestarted(ctx context.Context, r workloads.Restart) bool {
	w := workload{kind: appsv1.SchemeGroupVersion.WithKind(r.Kind), namespace: r.Namespace, name: r.Name}
	found, err := c.replicasOf(ctx, w, newResources(c))
	return err == nil && !slices.ContainsFunc(found.pods, func(pod corev1.Pod) bool { return runsSinceBefore(&pod, r.Changed) })
}

// runsSinceBefore also looks at the containers, because a reboot restarts them in the same pod.
func runsSinceBefore(pod *corev1.Pod, at time.Time) bool {
	return pod.CreationTimestamp.Time.Before(at) && slices.ContainsFunc(pod.Status.ContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.State.Running != nil && status.State.Running.StartedAt.Time.Before(at)
	})
}
