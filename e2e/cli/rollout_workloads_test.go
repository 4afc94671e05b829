package cli_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// newSiteWithApp has two workers with a pod each, which is in a state from the next boot of its node on.
func newSiteWithApp(t *testing.T, kind string, rebooted kubeapps.State) (upgradeSite, *kubeapps.Apps) {
	t.Helper()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, Kubernetes: true, TimeScale: 0.01})
	apps := kubeapps.Start(t, s.Kubernetes("prod"))
	apps.Set("default", func(pod *corev1.Pod, _ int) kubeapps.State {
		// An emulated reboot can be over before the Node stops being Ready.
		if pod.Labels["app"] == "storage" && len(s.machine(pod.Spec.NodeName).Boots()) > 1 {
			return rebooted
		}
		return kubeapps.Ready
	})
	apps.Deploy(t, kind, "default", "storage", 2, "")
	apps.Deploy(t, "Deployment", "default", "single", 1, "")
	s.eventually("the pods", func() bool {
		return apps.CountReady(t.Context(), "default", "storage") == 2 && apps.CountReady(t.Context(), "default", "single") == 1
	})
	return s, apps
}

// runPrintedKubectl runs the first command with a verb that an output has.
func (s upgradeSite) runPrintedKubectl(r result, verb string) {
	s.t.Helper()
	match := regexp.MustCompile("`kubectl\\s+(" + verb + "[^`]+)`").FindStringSubmatch(r.out + r.err)
	kubeconfig, err := s.Kubernetes("prod").Kubeconfig()
	if match == nil || err != nil {
		s.t.Fatalf("no kubectl %s (%v) in:\n%s%s", verb, err, r.out, r.err)
	}
	home := s.t.TempDir()
	writeFile(s.t, filepath.Join(home, "config"), string(kubeconfig))
	command := exec.CommandContext(s.t.Context(), needs.Cached(s.t, "kubectl"), strings.Fields(match[1])...)
	command.Env = []string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "config")}
	if out, err := command.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", match[0], err, out)
	}
}

func TestI27AnUpgradeThatCrashesADaemonSetStopsAtItsCanaryUntilThatIsAccepted(t *testing.T) {
	t.Parallel()
	s, _ := newSiteWithApp(t, "DaemonSet", kubeapps.Crashing)
	failed := s.command("--to", "v1.13.9", "--canary", "node-02", "--exclude", "node-01", "--verify-timeout", "30s", "--yes")
	failed.says(t, exitFailed, string(finding.CodeDowntime), "default/single", string(rollout.VerdictWorkloads), "default/storage", "CrashLoopBackOff")
	if diff := cmp.Diff(map[string]string{"node-01": before, "node-02": "v1.13.9", "node-03": before}, s.running()); diff != "" || s.cordoned() != nil {
		t.Fatalf("%v are cordoned; versions (-want +got):\n%s", s.cordoned(), diff)
	}
	s.runPrintedKubectl(failed, "annotate")
	s.provision("resume", "--dry-run").says(t, exitDone, workloads.SkipAnnotation+"-")
	resumed := s.provision("resume", "--yes")
	resumed.says(t, exitDone, "2 upgraded")
	_, summary, _ := strings.Cut(resumed.out, "Upgraded")
	s.runPrintedKubectl(result{out: summary}, "annotate")
	set, err := s.Kubernetes("prod").Client.AppsV1().DaemonSets("default").Get(t.Context(), "storage", metav1.GetOptions{})
	if err != nil || set.Annotations[workloads.SkipAnnotation] != "" {
		t.Errorf("the command of the result has not removed the annotation: %v", err)
	}
}

func TestI27AReinstallationThatBreaksAWorkloadSparesTheNextNodeAlsoAfterAKill(t *testing.T) {
	t.Parallel()
	s, apps := newSiteWithApp(t, "StatefulSet", kubeapps.Starting)
	first := strings.Fields("--node node-02 --reinstall node-02")
	p := startCommand(t, append(first, "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")...)
	p.await("the wait for the pod", func(e store.Event) bool {
		return e.State == "Installed" && strings.Contains(e.Message, "default/storage")
	})
	if err := p.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	p.end()

	edit(t, s.Fleet, "provision.yaml", "verifyTimeout: 2m", "verifyTimeout: 2s")
	failed := s.provision(append(first, "--yes")...)
	failed.says(t, exitFailed, string(rollout.VerdictWorkloads), "default/storage")
	s.runPrintedKubectl(failed, "describe")
	edit(t, s.Fleet, "provision.yaml", "gateTimeout: 2m", "gateTimeout: 2s")
	second := strings.Fields("--node node-03 --reinstall node-03 --yes")
	s.provision(second...).says(t, exitRefused, "default/storage")
	s.wantHarmed("node-02")

	apps.Set("default", nil)
	edit(t, s.Fleet, "provision.yaml", "verifyTimeout: 2s", "verifyTimeout: 2m")
	edit(t, s.Fleet, "provision.yaml", "gateTimeout: 2s", "gateTimeout: 2m")
	s.provision(second...).says(t, exitDone)
	if ready := apps.CountReady(t.Context(), "default", "storage"); ready != 2 {
		t.Errorf("the run has ended with %d Ready pods", ready)
	}
}

func TestI24AfterARevertNoCommandAdvisesToContinueTheRollout(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.BrokenVersion = broken })
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, broken)
	s.command(append([]string{"--node", "node-02", "--single-node", "--yes"}, withoutKubernetes...)...).says(t, exitFailed)
	hint, _, _ := strings.Cut(s.findFailure().Hint, ";")
	edit(t, s.Fleet, "nodes/_defaults.yaml", broken, before)
	repeatsHint := func(r result) bool { return strings.Contains(strings.Join(strings.Fields(r.out), " "), hint) }
	if plan := s.provision("plan"); repeatsHint(plan) {
		t.Errorf("the plan has the advice from before the revert:\n%s", plan.out)
	}
	s.provision("resume").says(t, exitDone)
	if status := s.provision("status"); repeatsHint(status) {
		t.Errorf("status has the advice of a rollout that has ended:\n%s", status.out)
	}
}

func (s upgradeSite) findFailure() api.Blocker {
	s.t.Helper()
	c := shownCondition(s.t, s.Fleet)
	if len(c.Blockers) == 0 || c.Blockers[0].Code != api.BlockerRolloutFailed {
		s.t.Fatalf("the condition is %+v", c)
	}
	return c.Blockers[0]
}
