package cli_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

const jobThatRemovesItself = `{apiVersion: batch/v1, kind: Job, metadata: {name: noout}, spec: {ttlSecondsAfterFinished: 0,
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: example.test/ceph}]}}}}`

func TestDrainsAndHooksWorkWithTheRealControllersOfKubernetes(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	api := s.Kubernetes("prod")
	api.StartControllers(t)
	ran := succeedJobs(t, api)

	t.Run("a drain evicts what the budget allows, and the rest when the operator lets go", func(t *testing.T) {
		s := upgradeSite{t, s.Fleet}
		s.storage("node-01", "a", "b")
		kubeconfig, err := api.Kubeconfig()
		if err != nil {
			t.Fatal(err)
		}
		cluster, err := kubernetes.Connect(kubeconfig, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		// The cordon comes only after a refusal, so the drain cannot succeed without another attempt.
		protected := 0
		err = cluster.Drain(t.Context(), "node-01", kubernetes.DrainOptions{Timeout: 2 * time.Minute, Retry: 200 * time.Millisecond, Progress: func(line string) {
			if protected == 0 && strings.Contains(line, "cannot be evicted yet") {
				s.eventually("the eviction that is allowed", func() bool { return s.storagePods("node-01") < 2 })
				protected = s.storagePods("node-01")
				s.setUnschedulable("node-01", "true")
			}
		}})
		if left := s.storagePods("node-01"); err != nil || protected != 1 || left != 0 {
			t.Errorf("%v; the budget protected %d pods, and %d are left", err, protected, left)
		}
		s.setUnschedulable("node-01", "null")
	})

	// This shows what would happen to the Job of the hook.
	t.Run("Kubernetes removes a finished Job", func(t *testing.T) {
		var job batchv1.Job
		if err := yaml.Unmarshal([]byte(jobThatRemovesItself), &job); err != nil {
			t.Fatal(err)
		}
		if _, err := api.Client.BatchV1().Jobs("default").Create(t.Context(), &job, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		upgradeSite{t, s.Fleet}.awaitNoJobs()
	})

	t.Run("an upgrade passes a budget that allows nothing, and runs such a Job once", func(t *testing.T) {
		s, file := upgradeSite{t, s.Fleet}, filepath.Join(t.TempDir(), "job.yaml")
		s.storage("node-02", "c")
		writeFile(t, file, jobThatRemovesItself)
		// Kubernetes has the time to remove a Job between two looks.
		edit(t, s.Fleet, "provision.yaml", "  poll: 100ms\n", "  poll: 1s\n  hooks: [{name: noout, around: node, before: {jobFile: "+file+"}}]\n")
		s.command("--to", "v1.13.9", "--node", "node-02", "--yes").says(t, exitDone, "note (disruption-budget)", "1 upgraded")
		if left := s.storagePods("node-02"); left != 0 || len(s.cordoned()) > 0 || s.running()["node-02"] != "v1.13.9" {
			t.Errorf("%d pods are left, %q are cordoned, and the nodes run %v", left, s.cordoned(), s.running())
		}
		s.awaitNoJobs()
		if pods := ran("node-02"); pods != 1 {
			t.Errorf("the hook had %d pods", pods)
		}
	})
}

// storage gives a node pods of an operator, of which one must stay until the node is cordoned. It returns when the
// disruption controller has counted them.
func (s upgradeSite) storage(node string, pods ...string) {
	s.t.Helper()
	api, labels := s.Kubernetes("prod"), map[string]string{"storage": node}
	err := api.AddBudget(s.t.Context(), kubeapi.Budget{Name: node, Match: labels, MinAvailable: 1, Unseen: true})
	for _, name := range pods {
		err = errors.Join(err, api.AddPod(s.t.Context(), kubeapi.Pod{Name: name, Node: node, Owner: "InstanceManager", Labels: labels}))
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.deleteAtCordon(node, node)
	s.eventually("the status of the budget", func() bool {
		b, err := api.Client.PolicyV1().PodDisruptionBudgets("default").Get(s.t.Context(), node, metav1.GetOptions{})
		return err == nil && int(b.Status.CurrentHealthy) == len(pods) && int(b.Status.DisruptionsAllowed) == len(pods)-1
	})
}

func (s upgradeSite) storagePods(node string) int {
	pods, err := s.Kubernetes("prod").Client.CoreV1().Pods("default").List(s.t.Context(), metav1.ListOptions{LabelSelector: "storage=" + node})
	if err != nil {
		s.t.Error(err)
		return -1
	}
	return len(pods.Items)
}

func (s upgradeSite) setUnschedulable(node, value string) {
	patch := []byte(`{"spec":{"unschedulable":` + value + `}}`)
	if _, err := s.Kubernetes("prod").Client.CoreV1().Nodes().Patch(s.t.Context(), node, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		s.t.Error(err)
	}
}

func (s upgradeSite) awaitNoJobs() {
	s.t.Helper()
	client := s.Kubernetes("prod").Client
	s.eventually("the removal of the Jobs and their pods", func() bool {
		jobs, err := client.BatchV1().Jobs("default").List(s.t.Context(), metav1.ListOptions{})
		pods, err2 := client.CoreV1().Pods("default").List(s.t.Context(), metav1.ListOptions{LabelSelector: batchv1.JobNameLabel})
		return errors.Join(err, err2) == nil && len(jobs.Items)+len(pods.Items) == 0
	})
}

// eventually waits for a condition. Any goroutine may call it.
func (s upgradeSite) eventually(what string, holds func() bool) {
	s.t.Helper()
	err := wait.PollUntilContextTimeout(s.t.Context(), 50*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) { return holds(), nil })
	if err != nil {
		s.t.Errorf("wait for %s: %v", what, err)
	}
}

// succeedJobs stands in for the scheduler and a kubelet: the pod of each Job succeeds at once. ran counts the pods of
// hooks for a node.
func succeedJobs(t *testing.T, api *kubeapi.API) (ran func(node string) int) {
	var (
		kubelet sync.WaitGroup
		mu      sync.Mutex
		counts  = map[string]int{}
	)
	t.Cleanup(kubelet.Wait)
	api.Watch(t.Context(), &kubelet, "pods", &corev1.Pod{}, cache.ResourceEventHandlerFuncs{AddFunc: func(obj any) {
		pod, ok := obj.(*corev1.Pod)
		if !ok || pod.Labels[batchv1.JobNameLabel] == "" {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, v := range pod.Spec.Containers[0].Env {
			if v.Name == "PROVISION_NODE" {
				counts[v.Value]++
			}
		}
		succeeded := []byte(`{"status":{"phase":"Succeeded"}}`)
		if _, err := api.Client.CoreV1().Pods(pod.Namespace).Patch(t.Context(), pod.Name, types.MergePatchType, succeeded, metav1.PatchOptions{}, "status"); err != nil {
			t.Error(err)
		}
	}})
	return func(node string) int {
		mu.Lock()
		defer mu.Unlock()
		return counts[node]
	}
}
