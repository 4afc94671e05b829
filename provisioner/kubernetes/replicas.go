package kubernetes

import (
	"cmp"
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// workload is the controller of pods.
type workload struct {
	kind            schema.GroupVersionKind
	namespace, name string
}

func (w workload) String() string { return "the " + w.ref().String() }

func (w workload) ref() workloads.Ref {
	return workloads.Ref{APIVersion: w.kind.GroupVersion().String(), Kind: w.kind.Kind, Namespace: w.namespace, Name: w.name}
}

func workloadFromRef(r workloads.Ref) workload {
	return workload{kind: schema.FromAPIVersionAndKind(r.APIVersion, r.Kind), namespace: r.Namespace, name: r.Name}
}

// isKind compares with a kind of the group apps.
func (w workload) isKind(kind string) bool { return w.kind == appsv1.SchemeGroupVersion.WithKind(kind) }

// isCustom is true for an operator's resource. Its replicas and its selector may be about other pods.
func (w workload) isCustom() bool {
	return w.kind.Group != appsv1.GroupName && w.kind.Group != corev1.GroupName
}

// workloadOf returns the zero value for a pod without a controller. The ReplicaSets of a Deployment are one workload.
func workloadOf(pod *corev1.Pod) workload {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return workload{}
	}
	kind := operators.WorkloadKind(schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind))
	w := workload{kind: kind, namespace: pod.Namespace, name: owner.Name}
	if name, found := strings.CutSuffix(w.name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); found && w.kind.Kind == "ReplicaSet" {
		w.kind.Kind, w.name = "Deployment", name
	}
	return w
}

// isActive reports whether a pod is neither finished nor terminating.
func isActive(pod *corev1.Pod) bool { return pod.DeletionTimestamp == nil && !finished(pod) }

// isReplica reports whether a controller keeps a pod running.
func isReplica(pod *corev1.Pod) bool { return lifeOf(pod) == operators.Lasts }

func lifeOf(pod *corev1.Pod) operators.Life {
	if !isActive(pod) || isStatic(pod) {
		return operators.Ends
	}

	return operators.LifeOf(pod)
}

func revisionOf(pod *corev1.Pod) string {
	return cmp.Or(pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey], pod.Labels[appsv1.ControllerRevisionHashLabelKey])
}

// replicas are the active pods of a workload.
type replicas struct {
	pods []corev1.Pod
	// failed is the newest of its pods that has failed, or nil.
	failed *corev1.Pod
	// desired is the number that the controller wants, or -1 if it does not say.
	desired int
	// owner is empty if the workload is deleted, or is a custom resource that cannot be read.
	owner   unstructured.Unstructured
	deleted bool
}

func (c *Cluster) replicasOf(ctx context.Context, w workload, kinds resources) (replicas, error) {
	found, err := c.readOwner(ctx, w, kinds)
	if err != nil {
		return found, err
	}
	var options metav1.ListOptions
	if !w.isCustom() {
		options.LabelSelector = found.selector()
	}
	err = pods.each(ctx, c, w.namespace, options, func(pod *corev1.Pod) {
		isNewer := found.failed == nil || found.failed.CreationTimestamp.Before(&pod.CreationTimestamp)
		switch {
		case workloadOf(pod) != w:
		case isActive(pod):
			found.pods = append(found.pods, *pod)
		case pod.Status.Phase == corev1.PodFailed && isNewer:
			found.failed = pod
		}
	})
	if err != nil {
		return found, c.publicFailure(ctx, "list its pods", err)
	}
	return found, nil
}

// readOwner is replicasOf without the pods.
func (c *Cluster) readOwner(ctx context.Context, w workload, kinds resources) (replicas, error) {
	found := replicas{desired: -1}
	var owner *unstructured.Unstructured
	resource, namespaced, err := kinds.of(ctx, w.kind)
	if !namespaced {
		w.namespace = ""
	}
	if err == nil {
		owner, err = c.objects.Resource(resource).Namespace(w.namespace).Get(ctx, w.name, metav1.GetOptions{})
	}
	switch {
	case apierrors.IsNotFound(err):
		found.deleted = true
		return found, nil
	case err != nil && w.isCustom(): // its conversion webhook may be down, and the pods can be counted without it
		return found, nil
	case err != nil:
		return found, c.publicFailure(ctx, "read it", err)
	}
	found.owner = *owner
	found.deleted = owner.GetDeletionTimestamp() != nil
	for _, path := range [][]string{{"spec", "replicas"}, {"status", "desiredNumberScheduled"}} {
		if n, has, _ := unstructured.NestedInt64(owner.Object, path...); has && !w.isCustom() {
			found.desired = int(n)
		}
	}
	if wanted, known := operators.CountWantedPods(owner); known {
		found.desired = wanted
	}
	return found, nil
}

// selector is empty, and so selects the whole namespace, unless the owner has a label selector.
func (r replicas) selector() string {
	fields, _, _ := unstructured.NestedMap(r.owner.Object, "spec", "selector")
	var selector metav1.LabelSelector
	if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &selector) != nil {
		return ""
	}
	parsed, err := metav1.LabelSelectorAsSelector(&selector)
	if err != nil {
		parsed = labels.Everything()
	}
	return parsed.String()
}

// number returns a field of the owner, or 0.
func (r replicas) number(path ...string) int {
	n, _, _ := unstructured.NestedInt64(r.owner.Object, path...)
	return int(n)
}

func (r replicas) count(holds func(*corev1.Pod) bool) (n int) {
	for i := range r.pods {
		if holds(&r.pods[i]) {
			n++
		}
	}
	return n
}

// missing is the number of pods that the controller has yet to create.
func (r replicas) missing() int { return max(r.desired-len(r.pods), 0) }

func (r replicas) isSkipped() bool {
	return r.owner.GetAnnotations()[workloads.SkipAnnotation] == "true"
}

func (r replicas) isOfFlux() bool {
	return r.owner.GetLabels()["kustomize.toolkit.fluxcd.io/name"] != ""
}

// isUpdating reports whether the workload is in a rolling update of its own.
func (r replicas) isUpdating() bool {
	return slices.ContainsFunc(r.pods, func(pod corev1.Pod) bool { return revisionOf(&pod) != revisionOf(&r.pods[0]) })
}
