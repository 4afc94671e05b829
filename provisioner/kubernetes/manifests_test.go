package kubernetes_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func object(api, kind, namespace, name string, fields map[string]any) map[string]any {
	metadata := map[string]any{"name": name}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	o := map[string]any{"apiVersion": api, "kind": kind, "metadata": metadata}
	for key, value := range fields {
		o[key] = value
	}
	return o
}

func proxy(image string) map[string]any {
	labels := map[string]any{"k8s-app": "kube-proxy"}
	return object("apps/v1", "DaemonSet", "kube-system", "kube-proxy", map[string]any{"spec": map[string]any{
		"selector": map[string]any{"matchLabels": labels},
		"template": map[string]any{
			"metadata": map[string]any{"labels": labels},
			"spec":     map[string]any{"containers": []any{map[string]any{"name": "kube-proxy", "image": image}}},
		},
	}})
}

// The inventory has the form of Talos 1.13 and later.
func TestManifestsAreAppliedAndWhatTalosMakesNoMoreIsDeleted(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	var told []string
	apply := func(objects ...map[string]any) {
		t.Helper()
		told = nil
		must(t, l.cluster.SyncManifests(t.Context(), objects, kubernetes.SyncOptions{}, func(line string) { told = append(told, line) }))
		slices.Sort(told)
	}
	configs := l.Client.CoreV1().ConfigMaps("kube-system")
	role := object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "system:coredns", map[string]any{"rules": []any{}})
	old := object("v1", "ConfigMap", "kube-system", "kube-proxy-config-1", map[string]any{"data": map[string]any{"a": "1"}})

	apply(proxy("registry.example.test/kube-proxy:v1.35.0"), role)
	if list, err := configs.List(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=talos-bootstrap-manifests-inventory"}); err != nil || len(list.Items) > 0 {
		t.Errorf("an inventory was made for a Talos that keeps none: %v", err)
	}
	_, err := configs.Create(t.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "talos-bootstrap-manifests-inventory"},
		Data:       map[string]string{"kube-system_kube-proxy_apps_DaemonSet": "", "kube-system_extension-apiserver-authentication__ConfigMap": "", "_gone_old.example.test_Widget": ""},
	}, metav1.CreateOptions{})
	must(t, err)
	_, err = configs.Create(t.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "others", Annotations: map[string]string{"config.k8s.io/owning-inventory": "flux"}},
	}, metav1.CreateOptions{})
	must(t, err)
	others := object("v1", "ConfigMap", "kube-system", "others", map[string]any{"data": map[string]any{"a": "1"}})
	apply(proxy("registry.example.test/kube-proxy:v1.35.0"), role, old, others)
	var rehearsed []string
	next := []map[string]any{proxy("registry.example.test/kube-proxy:v1.36.3"), role, others}
	must(t, l.cluster.SyncManifests(t.Context(), next, kubernetes.SyncOptions{DryRun: true}, func(line string) {
		rehearsed = append(rehearsed, strings.Replace(line, "will be", "is", 1))
	}))
	// Neither the rehearsal nor this takes away what the next call has to do.
	must(t, l.cluster.SyncManifests(t.Context(), []map[string]any{role}, kubernetes.SyncOptions{NoPrune: true}, func(string) {}))
	must(t, l.cluster.SyncManifests(t.Context(), []map[string]any{role}, kubernetes.SyncOptions{Partial: true}, func(line string) {
		t.Errorf("while a manifest is missing: %s", line)
	}))
	apply(next...)
	if slices.Sort(rehearsed); !slices.Equal(rehearsed, told) {
		t.Errorf("the rehearsal told %q", rehearsed)
	}
	want := []string{
		"ConfigMap extension-apiserver-authentication is kept", "ConfigMap kube-proxy-config-1 is deleted",
		"ConfigMap others is skipped", "DaemonSet kube-proxy is updated",
	}
	for i := range told {
		told[i], _, _ = strings.Cut(told[i], ":")
	}
	if diff := cmp.Diff(want, told); diff != "" {
		t.Errorf("told (-want +got):\n%s", diff)
	}
	if _, err := configs.Get(t.Context(), "kube-proxy-config-1", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("what Talos does not make any more: %v, want it gone", err)
	}
	set, err := l.Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), "kube-proxy", metav1.GetOptions{})
	must(t, err)
	if image := set.Spec.Template.Spec.Containers[0].Image; !strings.HasSuffix(image, ":v1.36.3") {
		t.Errorf("kube-proxy is %s", image)
	}
	inventory, err := configs.Get(t.Context(), "talos-bootstrap-manifests-inventory", metav1.GetOptions{})
	must(t, err)
	listed := map[string]string{
		"kube-system_kube-proxy_apps_DaemonSet": "", "_system__coredns_rbac.authorization.k8s.io_ClusterRole": "",
		"kube-system_others__ConfigMap": "", "kube-system_extension-apiserver-authentication__ConfigMap": "",
	}
	if diff := cmp.Diff(listed, inventory.Data); diff != "" {
		t.Errorf("inventory (-want +got):\n%s", diff)
	}
	apply(proxy("registry.example.test/kube-proxy:v1.36.3"), role)
	if slices.ContainsFunc(told, func(line string) bool { return strings.Contains(line, "updated") }) {
		t.Errorf("what is as it should be is changed again: %q", told)
	}
}

func TestStaticPodsAreToldByTheirImage(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	node := l.node(t, "cp-1")
	must(t, l.SetStaticPod(t.Context(), kubeapi.StaticPod{Node: node, Address: "10.0.0.1", Name: "kube-apiserver", Image: "a:v1"}))
	must(t, l.SetStaticPod(t.Context(), kubeapi.StaticPod{Node: node, Address: "10.0.0.1", Name: "kube-apiserver", Image: "a:v2", NotReady: true}))
	pods, err := l.cluster.StaticPods(t.Context(), node)
	if err != nil || len(pods) != 1 || pods["kube-apiserver"].Image != "a:v2" || pods["kube-apiserver"].Ready {
		t.Errorf("static pods %+v, %v", pods, err)
	}
}

func TestEveryRejectedManifestIsNamedAndTheOthersAreApplied(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	configs := l.Client.CoreV1().ConfigMaps("kube-system")
	_, err := configs.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "talos-bootstrap-manifests-inventory"}}, metav1.CreateOptions{})
	must(t, err)
	dns := func(address string) map[string]any {
		return object("v1", "Service", "kube-system", "kube-dns", map[string]any{"spec": map[string]any{"clusterIP": address, "ports": []any{map[string]any{"port": int64(53)}}}})
	}
	must(t, l.cluster.SyncManifests(t.Context(), []map[string]any{dns("10.96.0.10"), proxy("a:v1"), object("v1", "ConfigMap", "kube-system", "old", nil)}, kubernetes.SyncOptions{}, func(string) {}))
	next := []map[string]any{
		object("v1", "Secret", "kube-system", "misfit", map[string]any{"stringData": []any{"hunter2"}}), dns("10.96.0.11"), proxy("a:v2"),
		object("v1", "Namespace", "", "new", nil), object("v1", "ConfigMap", "new", "sound", nil),
	}
	for _, image := range []string{"a:v1", "a:v2"} {
		err := l.cluster.SyncManifests(t.Context(), next, kubernetes.SyncOptions{DryRun: image == "a:v1"}, func(string) {})
		r, rejected := errors.AsType[*kubernetes.RejectedError](err)
		if !rejected || len(r.Reasons) != 2 || !strings.Contains(r.Reasons[0], "Secret misfit") || !strings.Contains(r.Reasons[1], "spec.clusterIP") || strings.Contains(r.Error(), "hunter2") {
			t.Errorf("%s: %v", image, err)
		}
		set, err := l.Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), "kube-proxy", metav1.GetOptions{})
		must(t, err)
		if got := set.Spec.Template.Spec.Containers[0].Image; got != image {
			t.Errorf("kube-proxy is %s, want %s", got, image)
		}
	}
	_, err = configs.Get(t.Context(), "old", metav1.GetOptions{})
	must(t, err)
}

func TestAnObjectIsNotRejectedByTheSchemaThatItsManifestsReplace(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	manifests := func(field string) []map[string]any {
		schema := map[string]any{"type": "object", "properties": map[string]any{field: map[string]any{"type": "string"}}}
		return []map[string]any{
			object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "gadgets.example.test", map[string]any{"spec": map[string]any{
				"group": "example.test", "scope": "Cluster", "names": map[string]any{"plural": "gadgets", "kind": "Gadget"},
				"versions": []any{map[string]any{"name": "v1", "served": true, "storage": true, "schema": map[string]any{"openAPIV3Schema": schema}}},
			}}),
			object("example.test/v1", "Gadget", "", "one", map[string]any{field: "a"}),
		}
	}
	must(t, l.cluster.SyncManifests(t.Context(), manifests("old"), kubernetes.SyncOptions{DryRun: true}, func(string) {}))
	must(t, wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		return l.cluster.SyncManifests(ctx, manifests("old"), kubernetes.SyncOptions{}, func(string) {}) == nil, nil
	}))
	must(t, l.cluster.SyncManifests(t.Context(), manifests("new"), kubernetes.SyncOptions{DryRun: true}, func(string) {}))
}
