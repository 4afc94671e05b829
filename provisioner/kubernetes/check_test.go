package kubernetes_test

import (
	"errors"
	"strings"
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// verdict is a pod, and what DrainChecks and the API server must say about its eviction.
type verdict struct {
	name    string
	pod     kubeapi.Pod
	budgets []kubeapi.Budget
	// blocked, never and why are the expected result of DrainChecks. why is a part of the text.
	blocked, never bool
	why            string
	// bare means that the pod has no controller. The API server evicts such a pod.
	bare bool
}

func budget(expected, healthy, desired, allowed int32) kubeapi.Budget {
	return kubeapi.Budget{Name: "web", Match: web, MinAvailable: int(desired), Expected: expected, Healthy: healthy, Desired: desired, Allowed: allowed}
}

func with(b kubeapi.Budget, change func(*kubeapi.Budget)) kubeapi.Budget {
	change(&b)
	return b
}

var verdicts = []verdict{
	{name: "free"},
	{name: "allowed", budgets: []kubeapi.Budget{budget(3, 3, 2, 1)}},
	{name: "not-now", budgets: []kubeapi.Budget{budget(3, 2, 2, 0)}, blocked: true, why: "2 of 3 pods are healthy, 2 required"},
	{name: "all-needed", budgets: []kubeapi.Budget{budget(2, 2, 2, 0)}, blocked: true, never: true, why: "allows no disruption"},
	{name: "single", budgets: []kubeapi.Budget{budget(1, 1, 1, 0)}, blocked: true, never: true, why: "allows no disruption"},
	{name: "max-zero", budgets: []kubeapi.Budget{with(budget(4, 4, 4, 0), func(b *kubeapi.Budget) { b.MaxUnavailable = "0" })}, blocked: true, never: true, why: "allows no disruption"},
	{name: "unseen", budgets: []kubeapi.Budget{with(budget(2, 2, 1, 1), func(b *kubeapi.Budget) { b.Unseen = true })}, blocked: true, why: "disruption controller"},
	{name: "two-budgets", budgets: []kubeapi.Budget{budget(2, 2, 1, 1), with(budget(2, 2, 1, 1), func(b *kubeapi.Budget) { b.Name = "web-too" })}, blocked: true, never: true, why: "more than one PodDisruptionBudget"},
	{name: "everything", budgets: []kubeapi.Budget{with(budget(1, 1, 1, 0), func(b *kubeapi.Budget) { b.Match = nil })}, blocked: true, never: true, why: "allows no disruption"},
	{name: "others", budgets: []kubeapi.Budget{with(budget(1, 1, 1, 0), func(b *kubeapi.Budget) { b.Match = map[string]string{"app": "db"} })}},
	{name: "unready", pod: kubeapi.Pod{NotReady: true}, budgets: []kubeapi.Budget{budget(3, 2, 2, 0)}},
	{name: "unready-few", pod: kubeapi.Pod{NotReady: true}, budgets: []kubeapi.Budget{budget(3, 1, 2, 0)}, blocked: true, why: "1 of 3 pods are healthy"},
	{name: "unready-always", pod: kubeapi.Pod{NotReady: true}, budgets: []kubeapi.Budget{with(budget(3, 1, 2, 0), func(b *kubeapi.Budget) { b.Unhealthy = policyv1.AlwaysAllow })}},
	{name: "pending", pod: kubeapi.Pod{Phase: "Pending"}, budgets: []kubeapi.Budget{budget(1, 0, 1, 0)}},
	{name: "failed", pod: kubeapi.Pod{Phase: "Failed"}, budgets: []kubeapi.Budget{budget(1, 0, 1, 0)}},
	{name: "bare", pod: kubeapi.Pod{Owner: "none"}, blocked: true, never: true, why: "no controller", bare: true},
	{name: "bare-done", pod: kubeapi.Pod{Owner: "none", Phase: "Succeeded"}},
}

var checkScenarios = []scenario{
	{"says before anything is touched what the API server says then", func(t *testing.T, l lab) {
		for _, v := range verdicts {
			t.Run(v.name, func(t *testing.T) {
				t.Parallel()
				v.check(t, l)
			})
		}
	}},
	{"tells all nodes at the same time", func(t *testing.T, l lab) {
		space := l.namespace(t, "check-all")
		for _, name := range []string{"check-all-1", "check-all-2"} {
			must(t, l.AddPod(t.Context(), kubeapi.Pod{Namespace: space, Name: name, Node: l.node(t, name)}))
		}
		must(t, l.AddPod(t.Context(), kubeapi.Pod{Namespace: space, Name: "unscheduled"}))
		all, err := l.cluster.DrainChecks(t.Context(), kubernetes.DrainOptions{})
		must(t, err)
		for _, node := range []string{"check-all-1", "check-all-2"} {
			if found := all[node]; len(found) != 1 || found[0].Pod != space+"/"+node || found[0].Node != node {
				t.Errorf("%s: %+v", node, found)
			}
		}
		if unscheduled, there := all[""]; there {
			t.Errorf("pods of no node are told: %v", unscheduled)
		}
	}},
}

func (v verdict) check(t *testing.T, l lab) {
	space := l.namespace(t, "check-"+v.name)
	node := l.node(t, "check-"+v.name)
	pod := v.pod
	pod.Namespace, pod.Name, pod.Node, pod.Labels = space, "web", node, web
	switch pod.Owner {
	case "":
		pod.Owner = "ReplicaSet"
	case "none":
		pod.Owner = ""
	}
	must(t, l.AddPod(t.Context(), pod))
	for _, b := range v.budgets {
		b.Namespace = space
		must(t, l.AddBudget(t.Context(), b))
	}
	all, err := l.cluster.DrainChecks(t.Context(), kubernetes.DrainOptions{})
	must(t, err)
	found := all[node]
	if len(found) > 1 || (len(found) == 1) != v.blocked {
		t.Fatalf("the check finds %v", found)
	}
	if v.blocked && (found[0].Never != v.never || !strings.Contains(found[0].Why, v.why) || found[0].Pod != space+"/web" || found[0].Node != node) {
		t.Errorf("the check finds %+v", found[0])
	}
	if v.bare {
		return
	}
	// The API server must say the same. It asks the client to retry after 10 seconds if the disruption
	// controller has not seen the budget yet, therefore MaxRetries is 0.
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: space, Name: "web"}}
	path := "/api/v1/namespaces/" + space + "/pods/web/eviction"
	err = l.Client.PolicyV1().RESTClient().Post().AbsPath(path).MaxRetries(0).Body(eviction).Do(t.Context()).Error()
	if (err != nil) != v.blocked {
		t.Errorf("the check finds %v, and the API server answers %v", found, err)
	}
}

var accessScenarios = []scenario{
	{"says what the user may not do", func(t *testing.T, l lab) {
		node := l.node(t, "access-forbidden")
		reader := l.as(t, "reader", "nobodies")
		_, nodes := reader.Nodes(t.Context())
		_, cordon := reader.Cordon(t.Context(), node, "run-1", "reason")
		_, check := reader.DrainChecks(t.Context(), kubernetes.DrainOptions{})
		_, lock := reader.Lock(t.Context(), kubernetes.LockOptions{Holder: "reader"})
		for what, err := range map[string]error{
			"Kubernetes nodes": nodes, "cordon the node access-forbidden": cordon, "uncordon the node access-forbidden": reader.Uncordon(t.Context(), node),
			"list the pods": check, "drain the node access-forbidden": reader.Drain(t.Context(), node, quick()), "acquire the Lease kube-system/provision-upgrade": lock,
		} {
			if !errors.Is(err, kubernetes.ErrForbidden) || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), `User "reader" cannot`) {
				t.Errorf("%s: %v", what, err)
			}
		}
	}},
	{"says that it is another cluster's kubeconfig", func(t *testing.T, l lab) {
		kubeconfig := otherAuthority(t, l)
		cluster, err := kubernetes.Connect(kubeconfig, patience)
		must(t, err)
		if _, err := cluster.ServerVersion(t.Context()); !errors.Is(err, kubernetes.ErrWrongAuthority) {
			t.Errorf("the version: %v", err)
		}
	}},
}
