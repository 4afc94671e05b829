package kubernetes_test

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

var nodeScenarios = []scenario{
	{"tells the version of the server", func(t *testing.T, l lab) {
		want, err := l.Client.Discovery().ServerVersion()
		if err != nil {
			t.Fatal(err)
		}
		version, err := l.cluster.ServerVersion(t.Context())
		if err != nil || version != want.GitVersion {
			t.Errorf("the version is %q (%v)", version, err)
		}
	}},
	{"is cordoned, drained and uncordoned by an Upgrader", func(t *testing.T, l lab) {
		u, node := kubernetes.Upgrader{Cluster: l.cluster}, l.node(t, "by-upgrader")
		cordoned := func() bool {
			nodes, err := u.Nodes(t.Context())
			must(t, err)
			return slices.ContainsFunc(nodes, func(n workloads.KubernetesNode) bool { return n.Name == node && n.Unschedulable && n.Ours })
		}
		if ours, err := u.Cordon(t.Context(), node, "run-1", "an upgrade"); err != nil || !ours || !cordoned() {
			t.Errorf("the cordon is ours: %t, %v", ours, err)
		}
		must(t, u.Drain(t.Context(), node, patience, nil))
		if must(t, u.Uncordon(t.Context(), node)); cordoned() {
			t.Error("the node is still cordoned")
		}
	}},
	// siderolabs/talos#10760
	{"tells of two Node objects of one machine that its name changed", func(t *testing.T, l lab) {
		for _, n := range []kubeapi.Node{
			{Name: "renamed-old", Address: "10.0.9.1", NotReady: true, MachineID: "m-9", SystemUUID: "u-9", BootID: "b-1"},
			{Name: "renamed-new", Address: "10.0.9.1", Kubelet: "v1.36.3", MachineID: "m-9", SystemUUID: "u-9", BootID: "b-2", ProviderID: "talos://m-9", Labels: map[string]string{"zone": "a"}},
		} {
			must(t, l.AddNode(t.Context(), n))
		}
		nodes, err := l.cluster.Nodes(t.Context())
		must(t, err)
		nodes = slices.DeleteFunc(nodes, func(n workloads.KubernetesNode) bool { return n.MachineID != "m-9" })
		want := []workloads.KubernetesNode{
			{Name: "renamed-new", Addresses: []string{"10.0.9.1"}, Kubelet: "v1.36.3", MachineID: "m-9", SystemUUID: "u-9", BootID: "b-2", ProviderID: "talos://m-9", Labels: map[string]string{"zone": "a", "kubernetes.io/hostname": "renamed-new"}, Ready: true},
			{Name: "renamed-old", Addresses: []string{"10.0.9.1"}, Kubelet: "v1.37.2", MachineID: "m-9", SystemUUID: "u-9", BootID: "b-1", Labels: map[string]string{"kubernetes.io/hostname": "renamed-old"}},
		}
		if diff := cmp.Diff(want, nodes, cmpopts.EquateEmpty()); diff != "" {
			t.Error(diff)
		}
	}},
}

var cordonScenarios = []scenario{
	{"cordons, changes its reason, and uncordons", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-ours")
		for _, reason := range []string{"upgrading to v1.13.9", "it did not come back"} {
			ours, err := l.cluster.Cordon(t.Context(), node, "run-1", reason)
			if err != nil || !ours {
				t.Fatalf("cordon: ours %v, %v", ours, err)
			}
			if got := l.seen(t, node); !got.Unschedulable || !got.Ours || got.Reason != reason {
				t.Errorf("after the cordon for %q the node is %+v", reason, got)
			}
		}
		// A controller that was killed does not know how far it came, so it may repeat every step.
		for range 2 {
			must(t, l.cluster.Uncordon(t.Context(), node))
			if got := l.get(t, node); got.Spec.Unschedulable || len(got.Annotations) > 0 {
				t.Errorf("after the uncordon it has unschedulable %v and %v", got.Spec.Unschedulable, got.Annotations)
			}
		}
	}},
	{"writes nothing when all is as wanted", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-twice")
		versions := make([]string, 0, 2)
		for range 2 {
			_, err := l.cluster.Cordon(t.Context(), node, "run-1", "reason")
			must(t, err)
			versions = append(versions, l.get(t, node).ResourceVersion)
		}
		if versions[0] != versions[1] {
			t.Errorf("the second cordon wrote: %v", versions)
		}
	}},
	{"goes on with a cordon of an earlier run", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-earlier")
		for _, run := range []string{"run-1", "run-2"} {
			if ours, err := l.cluster.Cordon(t.Context(), node, run, "reason"); err != nil || !ours {
				t.Fatalf("cordon of %s: ours %v, %v", run, ours, err)
			}
		}
		if by := l.get(t, node).Annotations["provision.talos/cordoned-by"]; by != "run-2" {
			t.Errorf("it is cordoned by %q", by)
		}
	}},
	// rancher/system-upgrade-controller#341
	{"leaves what somebody else cordoned", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-theirs")
		l.kubectl(t, node, true)
		ours, err := l.cluster.Cordon(t.Context(), node, "run-1", "reason")
		if err != nil || ours {
			t.Errorf("cordon: ours %v, %v", ours, err)
		}
		must(t, l.cluster.Uncordon(t.Context(), node))
		if got := l.seen(t, node); !got.Unschedulable || got.Ours {
			t.Errorf("it is left as %+v", got)
		}
	}},
	{"leaves what somebody else uncordoned and cordoned again after us", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-again")
		_, err := l.cluster.Cordon(t.Context(), node, "run-1", "reason")
		must(t, err)
		l.kubectl(t, node, false)
		l.kubectl(t, node, true)
		if got := l.seen(t, node); got.Ours {
			t.Errorf("it counts as ours: %+v", got)
		}
		must(t, l.cluster.Uncordon(t.Context(), node))
		if got := l.get(t, node); !got.Spec.Unschedulable || len(got.Annotations) > 0 {
			t.Errorf("after the uncordon it has unschedulable %v and %v", got.Spec.Unschedulable, got.Annotations)
		}
	}},
	{"cordons again what somebody else uncordoned", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-undone")
		for range 2 {
			if ours, err := l.cluster.Cordon(t.Context(), node, "run-1", "reason"); err != nil || !ours {
				t.Fatalf("cordon: ours %v, %v", ours, err)
			}
			if got := l.seen(t, node); !got.Ours {
				t.Errorf("it is %+v", got)
			}
			l.kubectl(t, node, false)
		}
	}},
	{"cordons while the kubelet reports", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-busy")
		ctx, cancel := context.WithCancel(t.Context())
		var busy sync.WaitGroup
		busy.Go(func() {
			for ready := true; ctx.Err() == nil; ready = !ready {
				_ = l.SetReady(ctx, node, ready)
			}
		})
		for range 5 {
			ours, err := l.cluster.Cordon(t.Context(), node, "run-1", "reason")
			if err != nil || !ours {
				t.Errorf("cordon: ours %v, %v", ours, err)
			}
			if err := l.cluster.Uncordon(t.Context(), node); err != nil {
				t.Error(err)
			}
		}
		cancel()
		busy.Wait()
		if got := l.seen(t, node); got.Unschedulable || got.Ours {
			t.Errorf("it is left as %+v", got)
		}
	}},
	{"tells of a node that is not there", func(t *testing.T, l lab) {
		if _, err := l.cluster.Cordon(t.Context(), "nobody", "run-1", "reason"); !errors.Is(err, kubernetes.ErrNoNode) {
			t.Errorf("cordon: %v", err)
		}
		must(t, l.cluster.Uncordon(t.Context(), "nobody"))
	}},
	{"leaves other annotations and the rest of the node", func(t *testing.T, l lab) {
		node := l.node(t, "cordon-annotated")
		n := l.get(t, node)
		n.Annotations = map[string]string{"their/own": "note"}
		_, err := l.Client.CoreV1().Nodes().Update(t.Context(), n, metav1.UpdateOptions{FieldManager: "them"})
		must(t, err)
		before := l.get(t, node)
		_, err = l.cluster.Cordon(t.Context(), node, "run-1", "reason")
		must(t, err)
		must(t, l.cluster.Uncordon(t.Context(), node))
		after := l.get(t, node)
		if diff := cmp.Diff(before, after, cmpopts.IgnoreFields(metav1.ObjectMeta{}, "ResourceVersion", "ManagedFields", "Generation")); diff != "" {
			t.Error(diff)
		}
	}},
}

// Kubelets and controllers write to nodes all the time. On a busy machine this causes many conflicts.
func TestACordonIsTriedForAsLongAsACallMayTake(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		faster  int64 // how often others change the node first
		timeout time.Duration
		want    error
	}{
		{"others are faster ten times", 10, patience, nil},
		{"others are faster each time", math.MaxInt64, 5 * time.Second, kubernetes.ErrBusy},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var patches atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if r.Method == http.MethodPatch && patches.Add(1) <= c.faster {
					w.WriteHeader(http.StatusConflict)
				}
				_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"Node","metadata":{"name":"busy"}}`)
			}))
			t.Cleanup(server.Close)
			cluster, err := kubernetes.Connect(kubeconfigOf(t, server.URL, nil), c.timeout)
			must(t, err)
			ours, err := cluster.Cordon(t.Context(), "busy", "run-1", "reason")
			if ours != (c.want == nil) || !errors.Is(err, c.want) {
				t.Errorf("after %d patches the cordon is ours: %v, %v; want %v", patches.Load(), ours, err, c.want)
			}
			if c.want == nil && patches.Load() != c.faster+1 {
				t.Errorf("it took %d patches, want %d", patches.Load(), c.faster+1)
			}
		})
	}
}

// seen returns a node from Cluster.Nodes.
func (l lab) seen(t *testing.T, name string) workloads.KubernetesNode {
	t.Helper()
	nodes, err := l.cluster.Nodes(t.Context())
	must(t, err)
	at := slices.IndexFunc(nodes, func(n workloads.KubernetesNode) bool { return n.Name == name })
	if at < 0 {
		t.Fatalf("there is no node %s", name)
	}
	return nodes[at]
}
