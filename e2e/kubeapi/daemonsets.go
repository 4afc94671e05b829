package kubeapi

import (
	"context"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"
)

// startDaemonSets stands in for the controller of DaemonSets: it makes no pods, and reports that one of the
// newest template runs on each node (kubernetes, pkg/controller/daemon/daemon_controller.go: storeDaemonSetStatus).
func (a *API) startDaemonSets() {
	see := func(obj any) {
		if set, ok := obj.(*appsv1.DaemonSet); ok && set.Status.ObservedGeneration != set.Generation {
			a.kubelet.running.Go(func() { a.rollOut(a.stopping, set.Namespace, set.Name) })
		}
	}
	sets, controller := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(a.Client.AppsV1().RESTClient(), "daemonsets", metav1.NamespaceAll, fields.Everything()),
		ObjectType:    &appsv1.DaemonSet{},
		Handler:       cache.ResourceEventHandlerFuncs{AddFunc: see, UpdateFunc: func(_, obj any) { see(obj) }},
	})
	a.daemonSets = sets
	a.kubelet.running.Go(func() { controller.RunWithContext(a.stopping) })
}

// HasCNI reports whether a DaemonSet mounts the folder from which containerd reads the config of a CNI. Those of Cilium,
// Calico and Flannel do (Talos: controllers/k8s/internal/k8stemplates/flannel.go).
func (a *API) HasCNI() bool {
	return slices.ContainsFunc(a.daemonSets.List(), func(obj any) bool {
		set, ok := obj.(*appsv1.DaemonSet)
		return ok && slices.ContainsFunc(set.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool {
			return v.HostPath != nil && path.Clean(v.HostPath.Path) == "/etc/cni/net.d"
		})
	})
}

// rollOut reports the status. What fails because of a newer change is done for that one.
func (a *API) rollOut(ctx context.Context, namespace, name string) {
	_ = again(func() error {
		sets := a.Client.AppsV1().DaemonSets(namespace)
		set, err := sets.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		nodes, err := a.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		n := int32(len(nodes.Items)) //nolint:gosec // a few
		set.Status = appsv1.DaemonSetStatus{
			ObservedGeneration: set.Generation, DesiredNumberScheduled: n, CurrentNumberScheduled: n, UpdatedNumberScheduled: n, NumberReady: n, NumberAvailable: n,
		}
		_, err = sets.UpdateStatus(ctx, set, metav1.UpdateOptions{})
		return err
	})
}
