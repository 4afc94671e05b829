package cli_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

func newFlannelSite(t *testing.T) upgradeSite {
	t.Helper()
	return newPatchedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, Kubernetes: true})
}

// flannelPatch has the volumes of Talos' Flannel (k8stemplates/flannel.go), which the emulator does not render.
func flannelPatch(kind, port, link string) string {
	strategy := map[string]string{"Deployment": "strategy: {type: Recreate}"}[kind]
	return fmt.Sprintf(`cluster:
  inlineManifests:
  - name: flannel
    contents: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: kube-flannel-cfg, namespace: default}
      data:
        port: %q
        key: hunter2hunter2
      ---
      apiVersion: apps/v1
      kind: %s
      metadata: {name: kube-flannel, namespace: default}
      spec:
        %s
        selector: {matchLabels: {app: flannel}}
        template:
          metadata: {labels: {app: flannel}}
          spec:
            containers: [{name: main, image: a, args: [--iface=%s], volumeMounts: [{name: cni, mountPath: /cni}]}]
            volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}, {name: cfg, configMap: {name: kube-flannel-cfg}}]
`, port, kind, strategy, link)
}

func (s upgradeSite) applyFlannel(patch string, args ...string) result {
	put(s.t, s.Fleet, "p.yaml", patch)
	return s.provision(append([]string{"config", "apply", "--yes"}, args...)...)
}

// reportFlannel waits for a pod without a container, and does its kubelet's part.
func (s upgradeSite) reportFlannel(ready corev1.ConditionStatus, state corev1.ContainerState) {
	pods := s.Kubernetes("prod").Client.CoreV1().Pods("default")
	s.eventually("a new pod of Flannel", func() bool {
		list, err := pods.List(s.t.Context(), metav1.ListOptions{LabelSelector: "app=flannel"})
		if err != nil || len(list.Items) != 1 || len(list.Items[0].Status.ContainerStatuses) > 0 {
			return false
		}
		pod := &list.Items[0]
		pod.Status.Phase = corev1.PodRunning
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main", Ready: ready == corev1.ConditionTrue, RestartCount: 3, State: state}}
		_, err = pods.UpdateStatus(s.t.Context(), pod, metav1.UpdateOptions{})
		return err == nil
	})
}

func TestI24ACrashingCNIIsUnhealthyUntilTheAdvisedRevert(t *testing.T) {
	t.Parallel()
	s := newFlannelSite(t)
	kube := s.Kubernetes("prod")
	s.applyFlannel(flannelPatch("DaemonSet", "1", "eth1")).says(t, exitDone)
	s.verdictIs(verdict.Healthy)
	if err := kube.AddPod(t.Context(), kubeapi.Pod{Name: "kube-flannel", Node: "node-01", Owner: "DaemonSet", Labels: map[string]string{"app": "flannel"}}); err != nil {
		t.Fatal(err)
	}
	longAfterBoot := metav1.NewTime(time.Now().Add(time.Hour))
	s.reportFlannel(corev1.ConditionFalse, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		ExitCode: 1, Reason: "Error", StartedAt: longAfterBoot, FinishedAt: longAfterBoot, Message: "no link for hunter2hunter2",
	}})
	s.eventually("the status of Flannel", func() bool { return kube.DegradeDaemonSet(t.Context(), "default", "kube-flannel") == nil })

	const cause = "no link for [hidden]"
	broken := flannelPatch("DaemonSet", "2", "eth1")
	s.applyFlannel(broken, "--manifests", "skip").says(t, exitDone)
	failed := s.applyFlannel(broken, "--verify-timeout", "10s")
	failed.says(t, exitFailed, "default/kube-flannel on node-01", cause, "revert or fix the change, and run `provision config apply --cluster prod`")
	report := s.verdictIs(verdict.Unhealthy, "network-pod-failing")
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {probeInterval: 500ms}\ntalos:\n")
	d := launchDaemon(t, s.Fleet)
	probed := d.untilVerdict(api.ClusterUnhealthy).Findings[0]
	if probed.Node != "node-01" || !strings.Contains(probed.Text, cause) || probed.Text != report.Findings[0].Text {
		t.Errorf("the daemon finds %+v, and the command %+v", probed, report.Findings)
	}
	d.stop()

	s.applyFlannel(flannelPatch("DaemonSet", "1", "eth0")).says(t, exitDone, "(repair)")
	s.verdictIs(verdict.Healthy)
}

// The workload is a Deployment, because the real controller of DaemonSets would compete with its stand-in.
func TestI21AChangedConfigMapIsPendingUntilThePrintedRestart(t *testing.T) {
	t.Parallel()
	s := newFlannelSite(t)
	api := s.Kubernetes("prod")
	api.StartControllerManager(t, "--controllers=deployment-controller,replicaset-controller")
	startPod := func() {
		s.reportFlannel(corev1.ConditionTrue, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}})
		started := time.Now().Unix()
		s.eventually("the next timestamp", func() bool { return time.Now().Unix() > started })
	}
	s.applyFlannel(flannelPatch("Deployment", "4789", "eth0"), "--manifests", "skip").says(t, exitDone)
	startPod()

	applied := s.applyFlannel(flannelPatch("Deployment", "8472", "eth0"))
	applied.says(t, exitDone, "`kubectl rollout")
	command := regexp.MustCompile("kubectl rollout[^`]*").FindString(applied.out + applied.err)
	s.wantPending("node-01 cluster.inlineManifests")
	s.provision("cluster", "health").says(t, exitDone, command)
	s.provision("config", "apply", "--dry-run").says(t, exitDone, "0 to change", command)

	kubeconfig, err := api.Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, "kubeconfig", string(kubeconfig))
	kubectl := exec.CommandContext(t.Context(), needs.Cached(t, "kubectl"), strings.Fields(command)[1:]...)
	kubectl.Env = []string{"HOME=" + t.TempDir(), "KUBECONFIG=" + filepath.Join(filepath.Dir(s.ConfigFile()), "kubeconfig")}
	if out, err := kubectl.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	startPod()
	s.wantPending()
}

func TestPruningKubeProxyBesideFlannelIsNotAdvised(t *testing.T) {
	t.Parallel()
	s := newFlannelSite(t)
	const warning = "Flannel without kube-proxy"
	flannel := flannelPatch("DaemonSet", "1", "eth0")
	r := s.applyFlannel(flannel + "  proxy: {disabled: true}\n")
	r.says(t, exitDone, "DaemonSet kube-proxy", warning)
	if strings.Contains(r.out+r.err, "--manifests prune") {
		t.Errorf("the prune is advised: %s%s", r.out, r.err)
	}
	s.provision("config", "apply", "--manifests", "prune", "--dry-run").says(t, exitDone, "DaemonSet kube-proxy will be deleted", warning, "do not prune")
	s.applyFlannel(flannel).says(t, exitDone)
	r = s.applyFlannel(flannel, "--manifests", "prune", "--dry-run")
	if r.status != exitDone || strings.Contains(r.out+r.err, warning) {
		t.Errorf("status %d with kube-proxy: %s%s", r.status, r.out, r.err)
	}
}
