package taloslab

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/internal/clock"
)

// Kubernetes returns a client of the core API group. AbsPath reaches the other groups.
func (l *Lab) Kubernetes(kubeconfig string) *rest.RESTClient {
	l.t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	l.check(err)
	scheme := runtime.NewScheme()
	l.check(corev1.AddToScheme(scheme))
	config.APIPath, config.GroupVersion = "/api", &corev1.SchemeGroupVersion
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.Timeout, config.QPS = 10*time.Second, -1
	config.NextProtos = []string{"http/1.1"} // HTTP/2 would keep a connection to the last holder of the VIP
	client, err := rest.RESTClientFor(config)
	l.check(err)
	return client
}

// Await polls until check returns nil, and ends the test with its last error after the limit.
func (l *Lab) Await(limit time.Duration, check func(context.Context) error) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	defer cancel()
	for {
		err := check(l.t.Context())
		if err == nil {
			return
		}
		if clock.Sleep(ctx, time.Second) != nil {
			l.t.Fatalf("still after %s: %v", limit, err)
		}
	}
}

// AwaitReady waits until Kubernetes has exactly so many Ready nodes, and their static pods are ready.
func (l *Lab) AwaitReady(kubeconfig string, controlPlanes, workers int) {
	l.t.Helper()
	client, start := l.Kubernetes(kubeconfig), time.Now()
	l.Await(StartTimeout, func(ctx context.Context) error {
		var nodes corev1.NodeList
		var pods corev1.PodList
		if err := client.Get().Resource("nodes").Do(ctx).Into(&nodes); err != nil {
			return err
		}
		if err := client.Get().Namespace("kube-system").Resource("pods").Param("labelSelector", "tier=control-plane").Do(ctx).Into(&pods); err != nil {
			return err
		}
		readyNodes := len(slices.DeleteFunc(slices.Clone(nodes.Items), func(n corev1.Node) bool { return !NodeReady(n) }))
		readyPods := len(slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !PodReady(p) }))
		if want := controlPlanes + workers; len(nodes.Items) != want || readyNodes != want || readyPods < 3*controlPlanes {
			return fmt.Errorf("%d of %d nodes and %d static pods are ready, want %d and %d", readyNodes, len(nodes.Items), readyPods, want, 3*controlPlanes)
		}
		return nil
	})
	l.t.Logf("the cluster is Ready after %s", time.Since(start).Round(time.Second))
}

// NodeReady reports the node's condition Ready.
func NodeReady(n corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// PodReady reports the pod's condition Ready.
func PodReady(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}
