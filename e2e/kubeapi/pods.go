package kubeapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
)

// annotationStubborn marks pods that ignore SIGTERM.
const annotationStubborn = "kubeapi.test/stubborn"

// Pod is a pod that runs on a node.
type Pod struct {
	// Namespace is "default" if it is empty.
	Namespace, Name, Node string
	Labels                map[string]string
	// Owner is the kind of the pod's controller, such as ReplicaSet, or "" for none.
	Owner string
	// OwnerName is the name of the controller. A DaemonSet must exist (AddDaemonSet).
	OwnerName string
	// Phase is Running if it is empty.
	Phase corev1.PodPhase
	// NotReady means that the pod runs but is not ready.
	NotReady bool
	// EmptyDir gives the pod a volume that is lost with the pod.
	EmptyDir bool
	// Token mounts a service account token.
	Token bool
	// Mirror makes it the mirror pod of a static pod.
	Mirror bool
	// Stubborn pods take the whole Grace to end. The others end at once.
	Stubborn bool
	// Grace is the pod's terminationGracePeriodSeconds, by default 30 s.
	Grace time.Duration
	// Finalizers keep the pod after it has been deleted.
	Finalizers []string
	// TolerateAll means that a cordon does not keep the pod off a node.
	TolerateAll bool
}

// AddPod creates a pod that is bound to its node and has started there.
func (a *API) AddPod(ctx context.Context, p Pod) error {
	p.Namespace = cmp.Or(p.Namespace, metav1.NamespaceDefault)
	pods := a.Client.CoreV1().Pods(p.Namespace)
	created, err := pods.Create(ctx, p.object(), metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create the pod %s/%s: %w", p.Namespace, p.Name, err)
	}
	created.Status.Phase = cmp.Or(p.Phase, corev1.PodRunning)
	ready := corev1.ConditionTrue
	if p.NotReady || created.Status.Phase != corev1.PodRunning {
		ready = corev1.ConditionFalse
	}
	created.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
	if _, err := pods.UpdateStatus(ctx, created, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("start the pod %s/%s: %w", p.Namespace, p.Name, err)
	}
	return nil
}

func (p Pod) object() *corev1.Pod {
	seconds := int64(cmp.Or(p.Grace, 30*time.Second) / time.Second)
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: p.Namespace, Name: p.Name, Labels: p.Labels, Annotations: map[string]string{}, Finalizers: p.Finalizers,
		},
		Spec: corev1.PodSpec{
			NodeName: p.Node, TerminationGracePeriodSeconds: &seconds,
			Containers: []corev1.Container{{Name: "main", Image: "example.test/main:1"}},
		},
	}
	if p.Owner != "" {
		controls := true
		pod.OwnerReferences = []metav1.OwnerReference{{
			APIVersion: appsv1.SchemeGroupVersion.String(), Kind: p.Owner, Name: cmp.Or(p.OwnerName, p.Name),
			UID: types.UID("uid-of-" + cmp.Or(p.OwnerName, p.Name)), Controller: &controls,
		}}
	}
	if p.Token {
		token := corev1.VolumeProjection{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Path: "token"}}
		pod.Spec.ServiceAccountName = "default"
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
			Name: "token", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{token}}},
		})
	}
	if p.EmptyDir {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	}
	if p.Mirror {
		pod.Annotations[corev1.MirrorPodAnnotationKey] = "hash"
	}
	if p.Stubborn {
		pod.Annotations[annotationStubborn] = "true"
	}
	if p.TolerateAll {
		pod.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}
	return pod
}

// StaticPod is the mirror pod of a static pod, as the node's kubelet creates it.
type StaticPod struct {
	// Node is the node that it runs on, and Address the node's address. Name is also the name of its container.
	Node, Address, Name, Image string
	Annotations                map[string]string
	NotReady                   bool
}

// SetStaticPod makes the kubelet of a node run a static pod. If the pod has changed, its mirror is
// deleted and created again (kubernetes, pkg/kubelet/kubelet.go: tryReconcileMirrorPods).
func (a *API) SetStaticPod(ctx context.Context, p StaticPod) error {
	pods, name := a.Client.CoreV1().Pods(metav1.NamespaceSystem), p.Name+"-"+p.Node
	err := pods.Delete(ctx, name, *metav1.NewDeleteOptions(0))
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete the mirror pod %s: %w", name, err)
	}
	annotations := map[string]string{corev1.MirrorPodAnnotationKey: "hash"}
	maps.Copy(annotations, p.Annotations)
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"k8s-app": p.Name, "tier": "control-plane"}, Annotations: annotations},
		Spec:       corev1.PodSpec{NodeName: p.Node, HostNetwork: true, Containers: []corev1.Container{{Name: p.Name, Image: p.Image}}},
	}
	if pod, err = pods.Create(ctx, pod, metav1.CreateOptions{FieldManager: "kubelet"}); err != nil {
		return fmt.Errorf("create the mirror pod %s: %w", name, err)
	}
	ready := corev1.ConditionTrue
	if p.NotReady {
		ready = corev1.ConditionFalse
	}
	pod.Status = corev1.PodStatus{
		Phase: corev1.PodRunning, HostIP: p.Address, HostIPs: []corev1.HostIP{{IP: p.Address}},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}},
	}
	if _, err := pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{FieldManager: "kubelet"}); err != nil {
		return fmt.Errorf("report the static pod %s: %w", name, err)
	}
	return nil
}

// AddDaemonSet creates the controller of DaemonSet pods. It does not create pods.
func (a *API) AddDaemonSet(ctx context.Context, namespace, name string) error {
	match := map[string]string{"daemon": name}
	set := &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: match},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: match},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "example.test/main:1"}}},
			},
		},
	}
	if _, err := a.Client.AppsV1().DaemonSets(namespace).Create(ctx, set, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("create the DaemonSet %s/%s: %w", namespace, name, err)
	}
	return nil
}

// again repeats a change that conflicted with somebody else's.
func again(do func() error) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, do)
}
