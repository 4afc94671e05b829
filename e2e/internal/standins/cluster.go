// Package standins plays operators of storage, VMs, databases and CI jobs beside the real control plane of Kubernetes.
// Each follows the operator's source, and keeps its own account of what a rollout has cost it. None uses the product.
package standins

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
)

const (
	period   = 200 * time.Millisecond
	patience = 2 * time.Minute
)

// Cluster runs stand-ins. Each ends with the test that has started it and removes its objects, so subtests can share a cluster.
type Cluster struct {
	// Apps plays the kubelets.
	Apps *kubeapps.Apps

	api          *kubeapi.API
	client       dynamic.Interface
	countReboots func(node string) int

	// mu also guards the state of all stand-ins.
	mu        sync.Mutex
	operators []*operator
	view      view
	linstor   http.Handler
}

// Options are the settings for Start.
type Options struct {
	// CountReboots says how often the machine of a node has rebooted.
	CountReboots func(node string) int
	// ServiceProxy is needed for Piraeus, and costs a restart of the API server.
	ServiceProxy bool
}

// Start runs the controller manager, the scheduler and the kubelets until the test ends.
func Start(t testing.TB, api *kubeapi.API, o Options) *Cluster {
	t.Helper()
	client, err := dynamic.NewForConfig(&rest.Config{Host: api.Endpoint, Transport: api.Transport(), QPS: -1, WarningHandler: rest.NoWarnings{}})
	if err != nil {
		t.Fatal(err)
	}

	c := &Cluster{api: api, client: client, countReboots: o.CountReboots, linstor: http.NotFoundHandler()}
	if o.ServiceProxy {
		api.ServePods(t, http.HandlerFunc(c.servePods))
	}
	c.Apps = kubeapps.StartOnMachines(t, api, o.CountReboots)
	// Talos' own pods never start, because a rollout would watch each for 10 seconds in every turn.
	c.Apps.Set(metav1.NamespaceSystem, func(*corev1.Pod, int) kubeapps.State { return kubeapps.Silent })

	var running sync.WaitGroup
	running.Go(func() { wait.UntilWithContext(t.Context(), c.reconcile, period) })
	t.Cleanup(running.Wait)

	return c
}

func (c *Cluster) servePods(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.linstor.ServeHTTP(w, r)
}

// reconcile gives each operator a round. The next round repeats what has failed.
func (c *Cluster) reconcile(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.refreshView(ctx) != nil {
		return
	}

	for _, o := range c.operators {
		o.err = o.reconcile(ctx, c.view)
	}
}

// refreshView asks the server and no cache, so that a pod that an operator has created is never taken for evicted.
func (c *Cluster) refreshView(ctx context.Context) error {
	var pods corev1.PodList
	var nodes corev1.NodeList
	if err := errors.Join(c.list(ctx, "pods", &pods), c.list(ctx, "nodes", &nodes)); err != nil {
		return err
	}

	c.view = view{now: time.Now(), pods: pods.Items, nodes: nodes.Items, countReboots: c.countReboots}
	return nil
}

func (c *Cluster) list(ctx context.Context, resource string, into runtime.Object) error {
	request := c.api.Client.CoreV1().RESTClient().Get().Resource(resource).Timeout(patience)

	return request.SetHeader("Accept", runtime.ContentTypeProtobuf).Do(ctx).Into(into)
}

// run adds an operator until the test ends. It returns when the operator's objects exist.
func (c *Cluster) run(t testing.TB, o *operator) {
	t.Helper()
	o.client, o.applied, o.err = c.client, map[string]*object{}, errors.New("it has had no round")
	c.change(func() { c.operators = append(c.operators, o) })

	t.Cleanup(func() { c.remove(t, o) })
	c.await(t, "the objects of "+o.namespace, func(view) bool { return o.err == nil })
}

func (c *Cluster) remove(t testing.TB, o *operator) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), patience)
	defer cancel()

	c.change(func() { c.operators = slices.DeleteFunc(c.operators, func(other *operator) bool { return other == o }) })
	if err := o.deleteOthers(ctx, nil); err != nil {
		t.Error(err)
	}

	c.Apps.Set(o.namespace, nil)
	c.await(t, "the end of the pods in "+o.namespace, func(v view) bool { return len(v.selectPods(o.namespace, nil)) == 0 })
}

// change calls a function between two rounds.
func (c *Cluster) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	do()
}

// read returns a value of a stand-in between two rounds.
func read[T any](c *Cluster, get func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()

	return get()
}

// await also works in a cleanup. It ignores views from before the call.
func (c *Cluster) await(t testing.TB, what string, holds func(view) bool) {
	t.Helper()
	began := time.Now()
	isOver := func() bool { return c.view.now.After(began) && holds(c.view) }

	for !read(c, isOver) {
		if t.Context().Err() != nil {
			c.change(func() { _ = c.refreshView(context.WithoutCancel(t.Context())) })
		}
		if time.Since(began) > patience {
			t.Fatalf("wait for %s: %v", what, read(c, c.explain))
		}

		time.Sleep(period / 2)
	}
}

// explain returns what may keep a wait from ending.
func (c *Cluster) explain() (err error) {
	for _, o := range c.operators {
		err = errors.Join(err, o.err)
	}

	for i := range c.view.pods {
		if pod := &c.view.pods[i]; !isReady(pod) {
			err = errors.Join(err, fmt.Errorf("pod %s/%s on %q is not Ready: %v", pod.Namespace, pod.Name, pod.Spec.NodeName, pod.Status.Conditions))
		}
	}

	return err
}

// AwaitReady waits until a namespace has at least so many Ready pods.
func (c *Cluster) AwaitReady(t testing.TB, namespace string, pods int) {
	t.Helper()
	c.await(t, fmt.Sprintf("%d Ready pods in %s", pods, namespace), func(v view) bool { return v.countReady(namespace, nil) >= pods })
}

// AwaitRound waits until the API has what the test has changed in a stand-in.
func (c *Cluster) AwaitRound(t testing.TB) {
	t.Helper()
	c.await(t, "a round of the operators", func(view) bool {
		return !slices.ContainsFunc(c.operators, func(o *operator) bool { return o.err != nil })
	})
}

// poll repeats a request until it succeeds. It also works in a cleanup.
func poll(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), patience)
	defer cancel()

	for err := try(ctx); err != nil; err = try(ctx) {
		select {
		case <-ctx.Done():
			t.Fatalf("wait for %s: %v", what, err)
		case <-time.After(period):
		}
	}
}
