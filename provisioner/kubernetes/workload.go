package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/provisioner/clock"
)

// errDegraded means that a workload lacks a Ready pod.
var errDegraded = errors.New("find the cause with `kubectl describe`, fix it, and retry")

// workload is the controller of pods.
type workload struct {
	kind            schema.GroupVersionKind
	namespace, name string
}

func (w workload) String() string { return "the " + w.kind.Kind + " " + w.namespace + "/" + w.name }

// workloadOf returns the zero value for a pod without a controller. The ReplicaSets of a Deployment are one workload.
func workloadOf(pod *corev1.Pod) workload {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return workload{}
	}
	w := workload{kind: schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind), namespace: pod.Namespace, name: owner.Name}
	if name, found := strings.CutSuffix(w.name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); found && w.kind.Kind == "ReplicaSet" {
		w.kind.Kind, w.name = "Deployment", name
	}
	return w
}

// replicas are the pods of a workload that are neither finished nor terminating.
type replicas struct {
	pods []corev1.Pod
	// desired is the number that the controller wants, or -1 if it does not say.
	desired int
}

func (c *Cluster) replicasOf(ctx context.Context, w workload, kinds resources) (replicas, error) {
	found := replicas{desired: -1}
	var owner *unstructured.Unstructured
	resource, _, err := kinds.of(ctx, w.kind)
	if err == nil {
		owner, err = c.objects.Resource(resource).Namespace(w.namespace).Get(ctx, w.name, metav1.GetOptions{})
	}
	var selector map[string]string
	switch {
	case err == nil:
		selector, _, _ = unstructured.NestedStringMap(owner.Object, "spec", "selector", "matchLabels")
		for _, path := range [][]string{{"spec", "replicas"}, {"status", "desiredNumberScheduled"}} {
			if n, has, _ := unstructured.NestedInt64(owner.Object, path...); has {
				found.desired = int(n)
			}
		}
	case !apierrors.IsNotFound(err):
		return found, c.publicFailure(ctx, "read it", err)
	}
	if w.kind.Group != appsv1.GroupName && w.kind.Group != corev1.GroupName {
		// In a custom resource, these fields may be about other pods.
		selector, found.desired = nil, -1
	}
	all, err := pods.listIn(ctx, c, w.namespace, metav1.ListOptions{LabelSelector: labels.Set(selector).String()})
	if err != nil {
		return found, c.publicFailure(ctx, "list its pods", err)
	}
	found.pods = slices.DeleteFunc(all, func(pod corev1.Pod) bool {
		return workloadOf(&pod) != w || pod.DeletionTimestamp != nil || finished(&pod)
	})
	return found, nil
}

// workloadRestart is the restart of one workload.
type workloadRestart struct {
	*restart
	workload workload
	kinds    resources
	// want is the number of Ready pods before and after each eviction of a Ready pod, or -1 before the first look.
	want     int
	deadline time.Time
	evicted  string // the last pod
}

// restartWorkload returns when all its stale pods are replaced. It retries after errors of the API, because API servers and
// webhooks restart at this time too.
func (r *restart) restartWorkload(ctx context.Context, w workload) error {
	wr := &workloadRestart{restart: r, workload: w, kinds: newResources(r.cluster), want: -1, deadline: time.Now().Add(r.Timeout)}
	for told := ""; ; {
		done, obstacle := wr.advance(ctx)
		switch {
		case done:
			r.log.add("restarted %s", w)
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(obstacle, ErrUnauthorized):
			return obstacle
		case obstacle != nil && slices.Contains(r.unawaited, w):
			r.log.add("not waiting for %s, which may need the kubelets' new certificates: %s", w, obstacle)
			return nil
		case obstacle != nil && time.Now().After(wr.deadline):
			return fmt.Errorf("timed out after %v: %w", r.Timeout, wr.explain(ctx, obstacle))
		case obstacle != nil && obstacle.Error() != told:
			told = obstacle.Error()
			r.log.add("waiting for %s: %s", w, told)
		}
		if err := clock.Sleep(ctx, r.Poll); err != nil {
			return err
		}
	}
}

// advance looks at the workload once, and evicts what may go now. The error says what it waits for.
func (wr *workloadRestart) advance(ctx context.Context) (done bool, obstacle error) {
	now, err := wr.cluster.replicasOf(ctx, wr.workload, wr.kinds)
	if err != nil {
		return false, err
	}
	var serving, broken []*corev1.Pod // stale pods
	short := &shortage{after: wr.evicted}
	for i := range now.pods {
		pod := &now.pods[i]
		switch {
		case ready(pod):
			if short.ready++; wr.stale[pod.UID] {
				serving = append(serving, pod)
			}
		case wr.stale[pod.UID]:
			broken = append(broken, pod)
		case !pod.CreationTimestamp.Time.Before(wr.before) && !wr.Skip(pod.Spec.NodeName):
			short.starting = append(short.starting, nameOf(pod))
		}
	}
	if wr.want < 0 {
		// Pods that are new or missing count too. They may replace one that an earlier call has evicted, and each retry
		// would take another pod away.
		wr.want = short.ready + len(short.starting) + max(now.desired-len(now.pods), 0)
	}
	if short.want = wr.want; now.desired >= 0 {
		short.want = min(wr.want, now.desired) // it may have been scaled down
	}
	switch {
	case len(broken) > 0:
		for _, pod := range broken {
			obstacle = cmp.Or(obstacle, wr.evict(ctx, pod))
		}
		return false, obstacle
	case short.ready < short.want:
		return false, short
	case len(serving) > 0:
		return false, wr.evict(ctx, serving[0])
	}
	return true, nil
}

func (wr *workloadRestart) evict(ctx context.Context, pod *corev1.Pod) error {
	if err := wr.cluster.requestEviction(ctx, pod, 0); err != nil { // if the pod is gone, the next look shows that
		return &refusedEviction{pod: pod, error: wr.cluster.publicFailure(ctx, "evict the pod "+nameOf(pod), err)}
	}
	wr.log.add("evicted pod %s", nameOf(pod))
	wr.evicted, wr.deadline = nameOf(pod), time.Now().Add(wr.Timeout)
	return nil
}

// explain replaces the API server's refusal of an eviction with the budget that is its cause.
func (wr *workloadRestart) explain(ctx context.Context, obstacle error) error {
	if _, short := errors.AsType[*shortage](obstacle); short {
		return fmt.Errorf("%w: %w", obstacle, errDegraded)
	}
	refused, is := errors.AsType[*refusedEviction](obstacle)
	if !is {
		return obstacle
	}
	pod := refused.pod
	all, err := budgets.listIn(ctx, wr.cluster, pod.Namespace, metav1.ListOptions{})
	if blocker, blocked := (&snapshot{budgets: all}).guarded(pod, Blocker{Pod: nameOf(pod)}); err == nil && blocked {
		return fmt.Errorf("cannot evict the pod %s; to restart it in spite of that, run `kubectl delete pod --namespace %s %s`, and retry", blocker, pod.Namespace, pod.Name)
	}
	return obstacle
}

// refusedEviction is the error of an eviction.
type refusedEviction struct {
	error
	pod *corev1.Pod
}

func (e *refusedEviction) Unwrap() error { return e.error }

// shortage means that a workload has too few Ready pods.
type shortage struct {
	ready, want int
	after       string // the pod that was evicted last, or ""
	starting    []string
}

func (s *shortage) Error() string {
	text := fmt.Sprintf("%d of %d pods are Ready", s.ready, s.want)
	if s.after != "" {
		text += " after the eviction of " + s.after
	}
	if len(s.starting) > 0 {
		text += " (not Ready: " + joinFirst(s.starting, ", ") + ")"
	}
	return text
}
