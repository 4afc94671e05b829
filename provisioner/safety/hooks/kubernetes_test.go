package hooks_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// definition is what of Rook's CustomResourceDefinition an object needs:
// https://github.com/rook/rook/blob/master/deploy/examples/crds.yaml
const definition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: cephclusters.ceph.rook.io}
spec:
  group: ceph.rook.io
  scope: Namespaced
  names: {kind: CephCluster, listKind: CephClusterList, plural: cephclusters, singular: cephcluster}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

// site is a Kubernetes API with what the tests look at.
type site struct {
	*kubeapi.API
	t       *testing.T
	objects dynamic.Interface
	cluster *kubernetes.Cluster
}

func newSite(t *testing.T, address string) site {
	t.Helper()
	s := site{API: kubeapi.StartForTest(t, address), t: t}
	kubeconfig, err := s.Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	if s.objects, err = dynamic.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	if s.cluster, err = kubernetes.Connect(kubeconfig, time.Minute); err != nil {
		t.Fatal(err)
	}
	return s
}

// set is what a text configures for the cluster of the site.
func (s site) set(text string) *hooks.Set {
	made := set(s.t, text)
	made.Kubernetes = func(context.Context) (*kubernetes.Cluster, error) { return s.cluster, nil }
	return made
}

// apply creates an object as soon as the API takes it: a new kind is there after some time.
func (s site) apply(group, version, resource, namespace, manifest string) {
	s.t.Helper()
	object := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(manifest), &object.Object); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for {
		_, err := s.objects.Resource(schema.GroupVersionResource{Group: group, Version: version, Resource: resource}).Namespace(namespace).
			Create(ctx, object, metav1.CreateOptions{})
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			s.t.Fatal(err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func TestObjectsOfKubernetesAreLookedAt(t *testing.T) {
	t.Parallel()
	s := newSite(t, "127.71.4.1")
	s.apply("apiextensions.k8s.io", "v1", "customresourcedefinitions", "", definition)
	for name, health := range map[string]string{"one": "HEALTH_OK", "two": "HEALTH_WARN", "three": "HEALTH_ERR"} {
		s.apply("ceph.rook.io", "v1", "cephclusters", "default",
			"{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: "+name+", labels: {ill: '"+map[bool]string{true: "no", false: "yes"}[name == "one"]+"'}}, status: {ceph: {health: "+health+"}}}")
	}
	if err := s.AddNode(t.Context(), kubeapi.Node{Name: "w-1", Address: "10.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	healthy := `expression: 'status.ceph.health == "HEALTH_OK"'`
	got := seen(t, s.set(`checks:
- {name: one, object: {apiVersion: ceph.rook.io/v1, kind: CephCluster, namespace: default, name: one, `+healthy+`}}
- {name: two, object: {apiVersion: ceph.rook.io/v1, kind: CephCluster, name: two, `+healthy+`}}
- {name: ill, object: {apiVersion: ceph.rook.io/v1, kind: CephCluster, selector: ill=yes, `+healthy+`}}
- {name: well, object: {apiVersion: ceph.rook.io/v1, kind: CephCluster, selector: ill=no, `+healthy+`}}
- {name: misspelt, object: {apiVersion: ceph.rook.io/v1, kind: CephCluster, name: won, `+healthy+`}}
- {name: unknown, object: {apiVersion: ceph.rook.io/v1, kind: CephCastle, `+healthy+`}}
- {name: versionless, object: {apiVersion: ceph.rook.io/v7, kind: CephCluster, `+healthy+`}}
- {name: nodes, object: {apiVersion: v1, kind: Node, expression: 'status.conditions.exists(c, c.type == "Ready" && c.status == "True")'}}
- {name: homeless, object: {apiVersion: v1, kind: Node, namespace: default, expression: 'true'}}
`), "w-1")
	if !strings.Contains(got["ill"], `2 of 2 objects fail, the first is CephCluster default/t`) {
		t.Error(got["ill"])
	}
	delete(got, "ill")
	want := map[string]string{
		"two":         `CephCluster default/two: status.ceph.health == "HEALTH_OK" is false: status.ceph.health is "HEALTH_WARN"`,
		"misspelt":    "there is no CephCluster won",
		"unknown":     "look up the kind CephCastle of ceph.rook.io/v1: " + kubernetes.ErrNoKind.Error(),
		"versionless": "look up the kind CephCluster of ceph.rook.io/v7: " + kubernetes.ErrNoKind.Error(),
		"homeless":    "look up the kind Node of v1: the kind is cluster-scoped: omit the namespace",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestAHookRunsAJobAndTakesItAwayAgain(t *testing.T) {
	t.Parallel()
	s := newSite(t, "127.71.4.2")
	var (
		mu  sync.Mutex
		ran []string
	)
	err := s.RunJobs(t.Context(), "127.71.4.2", func(job *batchv1.Job) *kubeapi.JobEnd {
		mu.Lock()
		defer mu.Unlock()
		container := job.Spec.Template.Spec.Containers[0]
		told := job.Name[:len("noout-")]
		for _, v := range container.Env {
			told += " " + v.Name + "=" + v.Value
		}
		if job.Spec.TTLSecondsAfterFinished != nil { // Kubernetes would remove it before its end is seen
			told += " with a TTL"
		}
		ran = append(ran, told)
		switch container.Args[0] {
		case "fails":
			return &kubeapi.JobEnd{Exit: 3, Log: "asking the monitors\nno monitor answers\n"}
		case "hangs":
			return nil
		}
		return &kubeapi.JobEnd{}
	})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, does := range []string{"works", "fails", "hangs"} {
		manifest := "apiVersion: batch/v1\nkind: Job\nmetadata: {name: noout, namespace: kube-system}\nspec:\n  backoffLimit: 0\n  ttlSecondsAfterFinished: 0\n" +
			"  template: {spec: {restartPolicy: Never, containers: [{name: main, image: example.test/ceph, args: [" + does + "], env: [{name: A, value: b}]}]}}\n"
		if err := os.WriteFile(filepath.Join(dir, does+".yaml"), []byte(manifest), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	set := s.set(strings.ReplaceAll(`hooks:
- {name: noout, around: node, before: {jobFile: DIR/works.yaml}, after: {jobFile: DIR/fails.yaml}}
- {name: hangs, around: upgrade, timeout: 3s, before: {jobFile: DIR/hangs.yaml}}
`, "DIR", dir))
	if err := set.Check(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // any step may be run more than once
		if err := set.Before(t.Context(), "noout", "node-1"); err != nil {
			t.Fatal(err)
		}
	}
	err = set.After(t.Context(), "noout", "node-1")
	if err == nil || !strings.HasSuffix(err.Error(), "it failed: Job has reached the specified backoff limit; output: asking the monitors; no monitor answers") {
		t.Error(err)
	}
	if err := set.Before(t.Context(), "hangs", ""); err == nil || !strings.Contains(err.Error(), "timed out") {
		t.Error(err)
	}
	mu.Lock()
	defer mu.Unlock()
	node := "noout- A=b PROVISION_CLUSTER=prod PROVISION_NODE=node-1"
	if diff := cmp.Diff([]string{node, node, node, "noout- A=b PROVISION_CLUSTER=prod"}, ran); diff != "" {
		t.Error(diff)
	}
	left, err := s.Client.BatchV1().Jobs("").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(left.Items) > 0 {
		t.Error("left behind:", left.Items, err)
	}
}
