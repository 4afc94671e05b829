package kubeapi

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
)

// kubelet replaces the kubelets of all nodes: it ends the pods that are deleted. A pod on a node
// without a kubelet stays Terminating, as on a node that is down.
type kubelet struct {
	admin
	pods    cache.Store
	running sync.WaitGroup

	mu     sync.Mutex
	down   map[string]bool    // nodes
	ending map[types.UID]bool // pods
}

// startKubelet returns when the kubelet has seen all pods once.
func (a *API) startKubelet() {
	ctx := a.stopping
	k := &kubelet{
		admin: a.admin,
		down:  map[string]bool{}, ending: map[types.UID]bool{},
	}
	a.kubelet = k
	k.pods = a.Watch(ctx, &k.running, "pods", &corev1.Pod{}, cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { k.see(ctx, obj) },
		UpdateFunc: func(_, obj any) { k.see(ctx, obj) },
	})
}

func (k *kubelet) wait() { k.running.Wait() }

// see starts to end a pod that was deleted.
func (k *kubelet) see(ctx context.Context, obj any) {
	pod, ok := obj.(*corev1.Pod)
	if !ok || pod.DeletionTimestamp == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.down[pod.Spec.NodeName] || k.ending[pod.UID] {
		return
	}
	k.ending[pod.UID] = true
	k.running.Go(func() { k.end(ctx, pod) })
}

// end removes the pod: at once, or after its grace period if it ignores SIGTERM.
func (k *kubelet) end(ctx context.Context, pod *corev1.Pod) {
	var wait time.Duration
	if pod.Annotations[annotationStubborn] != "" && pod.DeletionGracePeriodSeconds != nil {
		wait = time.Duration(*pod.DeletionGracePeriodSeconds) * time.Second
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(wait):
	}
	options := metav1.NewDeleteOptions(0)
	options.Preconditions = metav1.NewUIDPreconditions(string(pod.UID))
	// The pod may be gone already, and a finalizer may keep it. Both are fine.
	_ = k.Client.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, *options)
}

// StopKubelet stops the kubelet of a node. Pods that are deleted afterwards stay.
func (a *API) StopKubelet(node string) {
	a.kubelet.mu.Lock()
	defer a.kubelet.mu.Unlock()
	a.kubelet.down[node] = true
}

// StartKubelet reverses StopKubelet. Pods that were deleted in between are removed.
func (a *API) StartKubelet(node string) {
	k := a.kubelet
	k.mu.Lock()
	delete(k.down, node)
	k.mu.Unlock()
	for _, obj := range k.pods.List() {
		if pod, ok := obj.(*corev1.Pod); ok && pod.Spec.NodeName == node {
			k.see(a.stopping, pod)
		}
	}
}
