package kubernetes_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// TestRestart has the real controllers of workloads and budgets.
func TestRestart(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.72.0.60")
	l.StartControllerManager(t, "--controllers=deployment-controller,replicaset-controller,statefulset-controller,daemonset-controller,disruption-controller")
	for name, run := range map[string]func(*testing.T, site){
		"finds the pods that may hold old credentials":            findsStalePods,
		"takes one pod of a workload at a time":                   takesOnePodAtATime,
		"begins with the network, the system and the webhooks":    keepsTheOrder,
		"names the budget that blocks, and restarts the others":   namesTheBudget,
		"takes no more pods on a retry while one is not replaced": takesNoMoreOnRetry,
		"does not wait with pods that are not ready":              evictsBrokenPodsAtOnce,
		"limits the damage if no pod starts":                      limitsTheDamage,
		"stops if the network does not come back":                 stopsWithoutNetwork,
		"finishes the metrics when the kubelets are trusted":      finishesMetricsLater,
		"names the pods with a talosconfig":                       namesTalosconfigPods,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			id := strings.NewReplacer(" ", "-", ",", "").Replace(name)
			run(t, site{lab: l, name: l.node(t, l.namespace(t, id))})
		})
	}
}

// site is a node and a namespace with the same name.
type site struct {
	lab
	name string
}

const mountsToken = `"volumes": [{"name": "v", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}]`

// send makes a request as the administrator.
func (l lab) send(ctx context.Context, method, path, body string) ([]byte, error) {
	request := l.Client.CoreV1().RESTClient().Verb(method).AbsPath(path).SetHeader("Content-Type", "application/json").SetHeader("Accept", "application/json")
	return request.Body([]byte(body)).DoRaw(ctx)
}

func (l lab) post(t *testing.T, path, format string, args ...any) {
	t.Helper()
	if answer, err := l.send(t.Context(), http.MethodPost, path, fmt.Sprintf(format, args...)); err != nil {
		t.Fatalf("POST %s: %v: %s", path, err, answer)
	}
}

func (s site) podSpec(fields string) string {
	return fmt.Sprintf(`{"nodeName": %q, "serviceAccountName": "default", "containers": [{"name": "main", "image": "example.test/main:1"}], %s}`, s.name, fields)
}

// deploy adds a workload, and waits for its pods. A DaemonSet has one, in the host's network.
func (s site) deploy(t *testing.T, resource, namespace, name string, replicas int) {
	t.Helper()
	extra := map[string]string{"statefulsets": `"podManagementPolicy": "Parallel",`}[resource]
	s.post(t, "/apis/apps/v1/namespaces/"+namespace+"/"+resource,
		`{"metadata": {"name": %[1]q}, "spec": {%[2]s "replicas": %[3]d, "selector": {"matchLabels": {"app": %[1]q}}, "template": {"metadata": {"labels": {"app": %[1]q}}, "spec": %[4]s}}}`,
		name, extra, replicas, s.podSpec(fmt.Sprintf(`"hostNetwork": %t, %s`, resource == "daemonsets", mountsToken)))
	until(t, name+" has its pods", func(ctx context.Context) bool { return len(s.pods(ctx, "app="+name)) == replicas })
}

// pods returns the pods of the node that are not terminating.
func (s site) pods(ctx context.Context, selector string) []corev1.Pod {
	list, err := s.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: selector, FieldSelector: "spec.nodeName=" + s.name})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return p.DeletionTimestamp != nil })
}

func (s site) running(ctx context.Context, selector string) int {
	return len(slices.DeleteFunc(s.pods(ctx, selector), func(p corev1.Pod) bool { return p.Status.Phase != corev1.PodRunning }))
}

func (s site) start(ctx context.Context, pods []corev1.Pod) {
	for i := range pods {
		if pod := &pods[i]; pod.Status.Phase == corev1.PodPending {
			pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
			_, _ = s.Client.CoreV1().Pods(pod.Namespace).UpdateStatus(ctx, pod, metav1.UpdateOptions{}) // the caller repeats it
		}
	}
}

func (s site) startAll(t *testing.T) {
	t.Helper()
	until(t, "all pods run", func(ctx context.Context) bool {
		pods := s.pods(ctx, "")
		s.start(ctx, pods)
		return s.running(ctx, "") == len(pods)
	})
}

// keepStarting starts new pods, much more slowly than RestartPods polls.
func (s site) keepStarting(t *testing.T) {
	t.Helper()
	var kubelet sync.WaitGroup
	t.Cleanup(kubelet.Wait)
	kubelet.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; {
			pods := s.pods(ctx, "")
			time.Sleep(300 * time.Millisecond)
			s.start(ctx, pods)
		}
	})
}

// nextSecond returns a time that is after the creation of all existing pods, and not after that of any other.
func (l lab) nextSecond(t *testing.T) (next time.Time) {
	t.Helper()
	now, err := l.cluster.ServerTime(t.Context())
	must(t, err)
	until(t, "the server's clock advances", func(ctx context.Context) bool {
		next, err = l.cluster.ServerTime(ctx)
		return err == nil && next.After(now)
	})
	return next
}

// restart restarts the pods of the node, and returns the evicted ones in their order. onEviction may be nil.
func (s site) restart(t *testing.T, before time.Time, timeout time.Duration, onEviction func()) (evicted []string, err error) {
	t.Helper()
	_, err = s.cluster.RestartPods(t.Context(), before, kubernetes.RestartOptions{
		Timeout: timeout, Poll: 100 * time.Millisecond, Skip: func(node string) bool { return node != s.name },
		Progress: func(line string) {
			if pod, found := strings.CutPrefix(line, "evicted pod "); found {
				if evicted = append(evicted, pod); onEviction != nil {
					onEviction()
				}
			}
		},
	})
	return evicted, err
}

// stale returns the names of the node's stale pods, and whether each is unmanaged.
func (s site) stale(t *testing.T, before time.Time) map[string]bool {
	t.Helper()
	pods, err := s.cluster.StalePods(t.Context(), before)
	must(t, err)
	return s.own(pods)
}

func (s site) own(pods []kubernetes.StalePod) map[string]bool {
	found := map[string]bool{}
	for _, pod := range pods {
		if pod.Node == s.name || pod.Namespace == s.name {
			found[pod.Name] = pod.Unmanaged
		}
	}
	return found
}

// brief is the timeout of a restart that is expected to fail.
const brief = 2 * time.Second

func findsStalePods(t *testing.T, s site) {
	path := "/api/v1/namespaces/" + s.name
	s.post(t, path+"/secrets", `{"metadata": {"name": "token", "annotations": {"kubernetes.io/service-account.name": "a"}}, "type": "kubernetes.io/service-account-token"}`)
	add := func(name, owner, metadata, spec string) {
		if owner != "" {
			metadata += fmt.Sprintf(`"ownerReferences": [{"apiVersion": "apps/v1", "kind": %q, "name": %q, "uid": "1", "controller": true}],`, owner, name)
		}
		s.post(t, path+"/pods", `{"metadata": {%s "name": %q}, "spec": %s}`, metadata, name, spec)
	}
	add("token", "ReplicaSet", "", s.podSpec(mountsToken))
	add("ca", "ReplicaSet", "", s.podSpec(`"volumes": [{"name": "v", "configMap": {"name": "kube-root-ca.crt"}}]`))
	add("token-secret", "ReplicaSet", "", s.podSpec(`"volumes": [{"name": "v", "secret": {"secretName": "token"}}]`))
	add("other-secret", "ReplicaSet", "", s.podSpec(`"volumes": [{"name": "v", "secret": {"secretName": "other"}}]`))
	add("bare", "", "", s.podSpec(mountsToken))
	add("job", "Job", "", s.podSpec(mountsToken))
	add("workflow", "Workflow", "", s.podSpec(`"restartPolicy": "Never", `+mountsToken))
	add("orphan", "DaemonSet", "", s.podSpec(mountsToken))
	add("unscheduled", "ReplicaSet", "", strings.Replace(s.podSpec(mountsToken), s.name, "", 1))
	add("terminating", "ReplicaSet", `"finalizers": ["example.test/keep"],`, s.podSpec(mountsToken))
	must(t, s.Client.CoreV1().Pods(s.name).Delete(t.Context(), "terminating", metav1.DeleteOptions{}))
	add("finished", "ReplicaSet", "", s.podSpec(mountsToken))
	_, err := s.send(t.Context(), http.MethodPut, path+"/pods/finished/status", `{"metadata": {"name": "finished"}, "status": {"phase": "Succeeded"}}`)
	must(t, err)
	before := s.nextSecond(t)
	add("new", "ReplicaSet", "", s.podSpec(mountsToken))

	want := map[string]bool{"token": false, "ca": false, "token-secret": false, "bare": true, "job": true, "workflow": true, "orphan": true}
	left, err := s.cluster.RestartPods(t.Context(), before, kubernetes.RestartOptions{Skip: func(string) bool { return true }})
	must(t, err)
	if diff := cmp.Diff(want, s.own(left)) + cmp.Diff(want, s.stale(t, before)); diff != "" {
		t.Errorf("on a skipped node: %s", diff)
	}
	_, err = s.restart(t, before, patience, nil)
	must(t, err)
	if diff := cmp.Diff(map[string]bool{"bare": true, "job": true, "workflow": true, "orphan": true}, s.stale(t, before)); diff != "" {
		t.Errorf("after the restart: %s", diff)
	}
}

func takesOnePodAtATime(t *testing.T, s site) {
	s.deploy(t, "deployments", s.name, "web", 3)
	s.deploy(t, "statefulsets", s.name, "db", 3)
	s.startAll(t)
	s.keepStarting(t)
	before := s.nextSecond(t)
	evicted, err := s.restart(t, before, patience, func() {
		for _, app := range []string{"app=web", "app=db"} {
			if n := s.running(t.Context(), app); n < 2 {
				t.Errorf("%d pods with %s run", n, app)
			}
		}
	})
	if err != nil || len(evicted) != 6 || s.running(t.Context(), "") != 6 || len(s.stale(t, before)) > 0 {
		t.Fatalf("evicted %v, left %v, error %v", evicted, s.stale(t, before), err)
	}
	if evicted, err = s.restart(t, before, patience, nil); err != nil || len(evicted) > 0 {
		t.Errorf("the second call evicted %v, error %v", evicted, err)
	}
}

func keepsTheOrder(t *testing.T, s site) {
	s.post(t, "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", `{"metadata": {"name": "a"}, "webhooks": [{"name": "a.example.test",
		"sideEffects": "None", "admissionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": %q, "name": "a"}}}]}`, s.namespace(t, "webhook"))
	want := []string{s.namespace(t, "zz-network"), "kube-system", "webhook", s.name}
	s.deploy(t, "daemonsets", want[0], "cni", 1)
	for i, namespace := range want[1:] {
		s.deploy(t, "deployments", namespace, fmt.Sprint("app-", i), 1)
	}
	s.startAll(t)
	s.keepStarting(t)
	evicted, err := s.restart(t, s.nextSecond(t), patience, func() {
		if n := s.running(t.Context(), ""); n < 3 {
			t.Errorf("only %d pods run", n)
		}
	})
	must(t, err)
	for i := range evicted {
		evicted[i], _, _ = strings.Cut(evicted[i], "/")
	}
	if diff := cmp.Diff(want, evicted); diff != "" {
		t.Error(diff)
	}
}

func namesTheBudget(t *testing.T, s site) {
	s.deploy(t, "statefulsets", "kube-system", "guarded", 1)
	s.deploy(t, "deployments", s.name, "free", 1)
	s.startAll(t)
	s.keepStarting(t)
	s.post(t, "/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets", `{"metadata": {"name": "strict"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "guarded"}}}}`)
	until(t, "the budget is processed", func(ctx context.Context) bool {
		budget, err := s.Client.PolicyV1().PodDisruptionBudgets("kube-system").Get(ctx, "strict", metav1.GetOptions{})
		return err == nil && budget.Status.CurrentHealthy == 1
	})
	before := s.nextSecond(t)
	_, err := s.restart(t, before, brief, nil)
	for _, want := range []string{"kube-system/guarded-0", "kube-system/strict", "kubectl delete pod --namespace kube-system guarded-0"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error does not name %s: %v", want, err)
		}
	}
	if diff := cmp.Diff(map[string]bool{"guarded-0": false}, s.stale(t, before)); diff != "" {
		t.Error(diff)
	}
	must(t, s.Client.CoreV1().Pods("kube-system").Delete(t.Context(), "guarded-0", metav1.DeleteOptions{}))
	_, err = s.restart(t, before, patience, nil)
	must(t, err)
}

func takesNoMoreOnRetry(t *testing.T, s site) {
	s.deploy(t, "deployments", s.name, "unready", 2)
	s.deploy(t, "deployments", s.namespace(t, "refusing"), "missing", 2)
	s.startAll(t)
	// Its new pods are refused, as by a webhook that is down.
	_, err := s.send(t.Context(), http.MethodPut, "/api/v1/namespaces/refusing", `{"metadata": {"name": "refusing", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`)
	must(t, err)
	before := s.nextSecond(t)
	evicted, err := s.restart(t, before, brief, nil)
	if len(evicted) != 2 || !strings.Contains(fmt.Sprint(err), evicted[0]) || !strings.Contains(fmt.Sprint(err), evicted[1]) {
		t.Fatalf("evicted %v, error %v", evicted, err)
	}
	if evicted, err = s.restart(t, before, brief, nil); err == nil || len(evicted) > 0 {
		t.Errorf("the retry evicted %v, error %v", evicted, err)
	}
}

func evictsBrokenPodsAtOnce(t *testing.T, s site) {
	s.deploy(t, "deployments", s.name, "broken", 3)
	if evicted, err := s.restart(t, s.nextSecond(t), patience, nil); err != nil || len(evicted) != 3 {
		t.Errorf("evicted %v, error %v", evicted, err)
	}
}

func limitsTheDamage(t *testing.T, s site) {
	for i := range 10 {
		s.deploy(t, "statefulsets", []string{"kube-system", s.name}[i%2], fmt.Sprint("many-", i), 1)
	}
	s.startAll(t)
	if evicted, err := s.restart(t, s.nextSecond(t), brief, nil); err == nil || len(evicted) != 8 {
		t.Errorf("evicted %v, error %v", evicted, err)
	}
}

func stopsWithoutNetwork(t *testing.T, s site) {
	s.deploy(t, "daemonsets", s.name, "cni", 1)
	s.deploy(t, "deployments", s.name, "web", 1)
	s.startAll(t)
	if evicted, err := s.restart(t, s.nextSecond(t), brief, nil); err == nil || len(evicted) != 1 || s.running(t.Context(), "app=web") != 1 {
		t.Errorf("evicted %v, error %v", evicted, err)
	}
}

// A new metrics-server is not Ready until it has scraped a kubelet (probeMetricStorageReady in its pkg/server/server.go).
func finishesMetricsLater(t *testing.T, s site) {
	s.deploy(t, "deployments", s.name, "metrics", 2)
	s.post(t, "/api/v1/namespaces/"+s.name+"/services", `{"metadata": {"name": "metrics"}, "spec": {"selector": {"app": "metrics"}, "ports": [{"port": 443}]}}`)
	s.post(t, "/apis/apiregistration.k8s.io/v1/apiservices", `{"metadata": {"name": "v1beta1.metrics.k8s.io"}, "spec": {"group": "metrics.k8s.io", "version": "v1beta1",
"groupPriorityMinimum": 100, "versionPriority": 100, "insecureSkipTLSVerify": true, "service": {"namespace": %q, "name": "metrics"}}}`, s.name)
	s.startAll(t)
	before := s.nextSecond(t)
	for range 2 {
		_, err := s.cluster.RestartPods(t.Context(), before, kubernetes.RestartOptions{KubeletsUntrusted: true, Timeout: patience, Skip: func(node string) bool { return node != s.name }})
		if left := s.stale(t, before); err != nil || len(left) != 1 {
			t.Fatalf("left %v, error %v", left, err)
		}
	}
	s.keepStarting(t)
	if evicted, err := s.restart(t, before, patience, nil); err != nil || len(evicted) != 1 || s.running(t.Context(), "") != 2 {
		t.Errorf("evicted %v, error %v", evicted, err)
	}
}

func namesTalosconfigPods(t *testing.T, s site) {
	for _, name := range []string{"backup", "other"} {
		s.post(t, "/api/v1/namespaces/"+s.name+"/pods", `{"metadata": {"name": %q}, "spec": %s}`, name, s.podSpec(`"volumes": [{"name": "v", "secret": {"secretName": "`+name+`"}}]`))
	}
	if pods, err := s.cluster.TalosconfigPods(t.Context()); err != nil || len(pods) > 0 {
		t.Errorf("without API access for pods: %q, %v", pods, err)
	}
	s.post(t, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", `{"metadata": {"name": "serviceaccounts.talos.dev"}, "spec": {"group": "talos.dev", "scope": "Namespaced",
"names": {"kind": "ServiceAccount", "plural": "serviceaccounts"}, "versions": [{"name": "v1alpha1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}`)
	until(t, "the account exists", func(ctx context.Context) bool {
		_, err := s.send(ctx, http.MethodPost, "/apis/talos.dev/v1alpha1/namespaces/"+s.name+"/serviceaccounts", `{"apiVersion": "talos.dev/v1alpha1", "kind": "ServiceAccount", "metadata": {"name": "backup"}}`)
		return err == nil
	})
	if pods, err := s.cluster.TalosconfigPods(t.Context()); err != nil || !slices.Equal(pods, []string{s.name + "/backup"}) {
		t.Errorf("%q, %v", pods, err)
	}
}
