package kubernetes

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

type requestCounter struct {
	http.RoundTripper
	requests atomic.Int64
}

func (c *requestCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests.Add(1)
	return c.RoundTripper.RoundTrip(r)
}

// BenchmarkTurn makes the calls about pods of one node's turn, against a real API server. All pods share a namespace.
func BenchmarkTurn(b *testing.B) {
	const workloadsOnNode = 20
	api := startWithEtcdOfTalos(b)
	check := func(b *testing.B, errs ...error) {
		if err := errors.Join(errs...); err != nil {
			b.Fatal(err)
		}
	}
	kubeconfig, err := api.Kubeconfig()
	check(b, err, api.AddNode(b.Context(), kubeapi.Node{Name: "w-1", Address: "10.0.0.1"}))
	counter := &requestCounter{}
	cluster, err := connect(kubeconfig, 5*time.Minute, func(config *rest.Config) {
		config.Wrap(func(next http.RoundTripper) http.RoundTripper {
			counter.RoundTripper = next
			return counter
		})
	})
	check(b, err)
	startPods := func(b *testing.B) {
		for i := range workloadsOnNode {
			name := fmt.Sprint("app-", i)
			check(b, api.AddPod(b.Context(), kubeapi.Pod{Name: name, Node: "w-1", Owner: "ReplicaSet", Labels: map[string]string{"app": name}}))
		}
	}
	for i := range workloadsOnNode {
		body := fmt.Appendf(nil, `{"metadata": {"name": "app-%[1]d"}, "spec": {"selector": {"matchLabels": {"app": "app-%[1]d"}},
			"template": {"metadata": {"labels": {"app": "app-%[1]d"}}, "spec": {"containers": [{"name": "main", "image": "main"}]}}}}`, i)
		request := api.Client.AppsV1().RESTClient().Post().Namespace("default").Resource("replicasets").SetHeader("Content-Type", "application/json")
		check(b, request.Body(body).Do(b.Context()).Error())
	}
	startPods(b)
	u := Upgrader{Cluster: cluster}
	existing := workloadsOnNode
	for _, size := range []int{5_000, 50_000} {
		b.Run(fmt.Sprint("pods=", size), func(b *testing.B) {
			ctx := b.Context()
			check(b, addOtherPods(b, api, existing, size))
			existing = size
			counter.requests.Store(0)
			b.ReportAllocs()
			for b.Loop() {
				_, errCheck := u.Workloads().FindUnevictable(ctx, "w-1")
				before, errRecord := u.Workloads().Record(ctx, "w-1", false)
				errDrain := u.Drain(ctx, "w-1", 10*time.Minute, nil)
				_, errVolumes := u.Attached(ctx, "w-1")
				b.StopTimer()
				startPods(b)
				b.StartTimer()
				now, errCompare := u.Workloads().Compare(ctx, before, true)
				check(b, errCheck, errRecord, errDrain, errVolumes, errCompare)
				if len(before.Workloads) != workloadsOnNode || len(now.Shortages) > 0 {
					b.Fatalf("of %d workloads, %v are short", len(before.Workloads), now.Shortages)
				}
			}
			b.ReportMetric(float64(counter.requests.Load())/float64(b.N), "requests/op")
		})
	}
}

// startWithEtcdOfTalos avoids Debian's etcd 3.4, with which the API server reads every pod from etcd for each list.
func startWithEtcdOfTalos(b *testing.B) *kubeapi.API {
	kubeapi.Need(b)
	cache, _ := os.UserCacheDir() // Need has found it
	cache = filepath.Join(cache, "talos-provision")
	programs := b.TempDir()
	errLinks := errors.Join(
		os.MkdirAll(programs+"/etcd/usr/bin", 0o700),
		os.Symlink(cache+"/taloslab/etcd/3.7/server", programs+"/etcd/usr/bin/etcd"),
		os.Symlink(cache+"/kube-apiserver", programs+"/kube-apiserver"),
	)
	api, err := kubeapi.Start(b.Context(), kubeapi.Options{Dir: b.TempDir(), Address: "127.72.0.95", Programs: programs})
	if err != nil {
		b.Fatalf("start the API server with the programs of `make deps`: %v", errors.Join(errLinks, err))
	}
	b.Cleanup(func() { _ = api.Stop() })
	return api
}

func addOtherPods(b *testing.B, api *kubeapi.API, from, to int) error {
	var group errgroup.Group
	group.SetLimit(16)
	for i := from; i < to; i++ {
		group.Go(func() error {
			_, err := api.Client.CoreV1().Pods("default").Create(b.Context(), &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("other-", i)},
				Spec:       corev1.PodSpec{NodeName: fmt.Sprint("other-", i/100), Containers: []corev1.Container{{Name: "main", Image: "main"}}},
			}, metav1.CreateOptions{})
			return err
		})
	}
	return group.Wait()
}
