package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/provisioner/clock"
)

// endPoll is the time between two requests for a pod that is about to end.
const endPoll = time.Second

// evictAll evicts pods at the same time. It returns when each pod is gone, or its eviction has failed.
func (c *Cluster) evictAll(ctx context.Context, leaving []*corev1.Pod, o DrainOptions, log *progress) error {
	failures := make([]error, len(leaving))
	var evictions sync.WaitGroup
	for i, pod := range leaving {
		evictions.Go(func() {
			if err := c.evict(ctx, pod, o, log); err != nil {
				failures[i] = fmt.Errorf("evict the pod %s: %w", nameOf(pod), err)
				return
			}
			log.add("pod %s is gone", nameOf(pod))
		})
	}
	evictions.Wait()
	return errors.Join(failures...)
}

// evict requests an eviction until it is granted, and waits until the pod is gone.
func (c *Cluster) evict(ctx context.Context, pod *corev1.Pod, o DrainOptions, log *progress) error {
	log.add("evicting pod %s", nameOf(pod))
	for granted := false; ; {
		pause := endPoll
		if !granted {
			err := c.requestEviction(ctx, pod, o.GracePeriod)
			switch {
			case err == nil || apierrors.IsNotFound(err):
				granted = true
			case apierrors.IsTooManyRequests(err), apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
				// A budget forbids the eviction. Or the whole namespace is being deleted, and the pod
				// with it.
				pause = o.Retry
				budget, _ := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause)
				log.add("pod %s cannot be evicted yet; retrying in %v: %s", nameOf(pod), o.Retry, cmp.Or(budget.Message, err.Error()))
			default:
				return err
			}
		}
		if gone, err := c.gone(ctx, pod); gone || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// requestEviction requests an eviction. The API server refuses it if a PodDisruptionBudget forbids it.
func (c *Cluster) requestEviction(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	body := map[string]any{
		"apiVersion": policyv1.SchemeGroupVersion.String(), "kind": "Eviction",
		"metadata": map[string]any{"namespace": pod.Namespace, "name": pod.Name},
	}
	if grace > 0 { // otherwise the grace period of the pod counts
		body["deleteOptions"] = map[string]any{"gracePeriodSeconds": int64(math.Ceil(grace.Seconds()))}
	}
	_, err := pods.in(c, pod.Namespace).Create(ctx, &unstructured.Unstructured{Object: body}, metav1.CreateOptions{}, "eviction")
	return err
}

// gone reports whether the pod does not exist any more. A new pod may have its name, because a
// StatefulSet creates it again on another node.
func (c *Cluster) gone(ctx context.Context, pod *corev1.Pod) (bool, error) {
	seen, err := pods.get(ctx, c, pod.Namespace, pod.Name)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return err == nil && seen.UID != pod.UID, err
}
