package kubernetes_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func TestOnlyPodsThatHaveNotReadNewDataNeedARestart(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.72.0.142")
	ctx := t.Context()
	data := map[string][2]string{
		"changed": {"port: a", "port: b"}, "rebooted": {"port: a", "port: b"}, "relabelled": {"port: a", "port: a"},
		"coredns": {`Corefile: "a\n reload"`, `Corefile: "b\n reload"`},
	}
	apply := func(version int) (all []map[string]any) {
		for name, values := range data {
			var objects []map[string]any
			must(t, yaml.Unmarshal(fmt.Appendf(nil, `
- {apiVersion: v1, kind: ConfigMap, metadata: {name: %s, labels: {chart: v%d}}, data: {%s}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: %[1]s}, spec: {selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}},
    spec: {containers: [{name: main, image: a}], volumes: [{name: config, configMap: {name: %[1]s}}]}}}}`, name, version, values[version]), &objects))
			all = append(all, objects...)
		}
		must(t, l.cluster.SyncManifests(ctx, all, kubernetes.SyncOptions{}, func(string) {}))
		return all
	}
	start := func(name string) {
		client := l.Client.CoreV1().Pods("default")
		pod, err := client.Get(ctx, name, metav1.GetOptions{})
		must(t, err)
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}}}
		_, err = client.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
		must(t, err)
	}
	apply(0)
	for name := range data {
		l.pod(t, kubeapi.Pod{Name: name, Node: "n1", Owner: "DaemonSet", Labels: map[string]string{"app": name}})
		start(name)
	}
	_, err := l.Client.CoreV1().ConfigMaps("default").Patch(ctx, "relabelled", types.MergePatchType, []byte(`{"data": {"foreign": "key"}}`), metav1.PatchOptions{})
	must(t, err)
	started := time.Now().Unix()
	until(t, "the next timestamp", func(context.Context) bool { return time.Now().Unix() > started })
	apply(1)
	start("rebooted")
	due, err := l.cluster.FindRestarts(ctx, apply(1)) // as after a kill
	names := make([]string, 0, len(due))
	for _, restart := range due {
		names = append(names, restart.Name)
	}
	if err != nil || !slices.Equal(names, []string{"changed"}) {
		t.Errorf("%q need a restart: %v", names, err)
	}
}
