package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

var oneAndTwoWorkers = []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}

// failInFirmware runs a rollout that fails on a node, because that hangs in its firmware until boot is called.
func (s upgradeSite) failInFirmware(node string, rollout ...string) (boot func()) {
	s.t.Helper()
	boot = s.machine(node).PausePOST()
	edit(s.t, s.Fleet, "provision.yaml", "rebootTimeout: 2m", "rebootTimeout: 3s")
	s.provision(append(rollout, "--canary", node, "--powercycle", "--yes")...).says(s.t, exitFailed)
	edit(s.t, s.Fleet, "provision.yaml", "rebootTimeout: 3s", "rebootTimeout: 2m")
	return boot
}

func (s upgradeSite) awaitReady(node string) {
	s.t.Helper()
	s.eventually(node+" to be ready", func() bool { return s.running()[node] != "" })
}

func (s upgradeSite) wantCordoned(want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(want, s.cordoned()); diff != "" {
		s.t.Errorf("cordoned nodes (-want +got):\n%s", diff)
	}
}

func (s upgradeSite) wantNoBlockers() {
	s.t.Helper()
	if c := shownCondition(s.t, s.Fleet); len(c.Blockers) > 0 {
		s.t.Errorf("the condition is %+v", c)
	}
	s.wantCordoned()
}

func TestI24AControlPlaneThatDiesInAnotherNodesTurnIsReplacedBeforeTheRolloutGoesOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	boot := s.failInFirmware("node-04", "upgrade", "--to", patched)
	boot()
	if err := s.machine("node-03").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.eventually("the Node to be NotReady", func() bool {
		return !strings.Contains(s.remove("node-03", "--dead", "--dry-run").out, "heartbeats")
	})

	s.remove("node-02", "--dead", "--yes").says(t, exitRefused)
	s.remove("node-03", "--dead", "--yes").says(t, exitDone)
	s.provision("release", "node-03").says(t, exitDone)
	s.provision("install", "--node", "node-03", "--reinstall", "node-03", "--wipe-volumes", "EPHEMERAL", "--yes").says(t, exitDone)
	s.wantCordoned("node-04")

	s.provision("resume", "--yes").says(t, exitDone)
	s.allRun(patched)
	s.wantNoBlockers()
}

func TestI24ANodeThatIsReinstalledInItsTurnGetsANewOne(t *testing.T) {
	t.Parallel()
	for _, works := range []bool{false, true} {
		t.Run(map[bool]string{false: "while it is down", true: "while it works"}[works], func(t *testing.T) {
			t.Parallel()
			s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndTwoWorkers})
			boot := s.failInFirmware("node-03", "upgrade", "--to", patched, "--single-node")
			if !works {
				s.kill("node-03")
			}
			boot()
			if works {
				s.awaitReady("node-03")
			}

			s.provision("install", "--node", "node-02", "--reinstall", "node-02", "--yes").says(t, exitRefused, "unfinished")
			s.provision("install", "--node", "node-03", "--reinstall", "node-03", "--yes").says(t, exitDone)
			s.provision("resume", "--yes").says(t, exitDone, "3 upgraded, 0 failed, 0 held\n")
			s.allRun(patched)
			s.wantNoBlockers()
		})
	}
}

// startLabelledApp has a pod on each worker, which crashes from its node's next boot until the node gets a config.
func (s upgradeSite) startLabelledApp() {
	s.t.Helper()
	apps := kubeapps.Start(s.t, s.Kubernetes("prod"))
	var restarted sync.Map
	apps.Set("default", func(pod *corev1.Pod, _ int) kubeapps.State {
		m := s.machine(pod.Spec.NodeName)
		if len(m.Boots()) == 1 {
			return kubeapps.Ready
		}
		if !wasConfigured(m) {
			return kubeapps.Crashing
		}
		if _, known := restarted.LoadOrStore(m.Name, true); !known { // an emulated reboot can be over before the Node stops being Ready
			go apps.Reboot(m.Name)
		}
		return kubeapps.Ready
	})
	apps.Deploy(s.t, "DaemonSet", "default", "shop", 2, "")
	s.eventually("the pods", func() bool { return apps.CountReady(s.t.Context(), "default", "shop") == 2 })
}

func wasConfigured(m *fleet.Machine) bool {
	for _, sent := range m.SentConfigs() {
		if !sent.DryRun {
			return true
		}
	}
	return false
}

const labelPatch = "machine: {nodeLabels: {tier: shop}}"

func TestI24AConfigChangeGoesBeforeTheFailedRebootThatItCures(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndTwoWorkers, TimeScale: 0.01})
	s.startLabelledApp()
	edit(t, s.Fleet, "provision.yaml", "verifyTimeout: 2m", "verifyTimeout: 8s")
	s.provision("reboot", "--exclude", "node-01", "--yes").says(t, exitFailed, string(rollout.VerdictWorkloads))
	edit(t, s.Fleet, "provision.yaml", "verifyTimeout: 8s", "verifyTimeout: 2m")
	failure := s.findFailure()

	put(t, s.Fleet, "p.yaml", labelPatch)
	s.provision("config", "apply", "--yes").says(t, exitDone, "3 changed")
	if got := s.findFailure(); got.Run != failure.Run || !slices.Equal(got.Nodes, failure.Nodes) {
		t.Errorf("the failed reboot has become %+v", got)
	}

	s.provision("resume").says(t, exitDone, "2 rebooted")
	if diff := cmp.Diff(map[string]int{"node-01": 1, "node-02": 2, "node-03": 2}, s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.wantNoBlockers()
}

func TestI24TheDaemonAppliesTheConfigThatIsPushedAfterAFailedUpgrade(t *testing.T) {
	t.Parallel()
	config := fleet.Config{Clusters: oneAndTwoWorkers, Adjust: func(m *fleet.Machine) {
		if m.Name == "node-02" {
			m.Faults.BrokenVersion = broken
		}
	}}
	s := newGitSite(t, config, "  autoUpgrade: true\n  autoConfigure: true\n", "")
	hasFailed := func(c api.Condition) bool { return c.Has(api.BlockerRolloutFailed) && c.Running == "" }
	s.pushTalos(before, broken)
	s.d.untilCondition("failed", hasFailed)
	failure, installers := s.findFailure(), s.machine("node-02").Installers()

	s.push()
	s.d.stays("the suspension", func() bool {
		all, err := s.d.Suspensions(t.Context())
		return err == nil && len(all) == 1
	})

	put(t, s.Fleet, "p.yaml", labelPatch)
	s.push()
	s.d.until("the config", func() bool { return wasConfigured(s.machine("node-03")) && wasConfigured(s.machine("node-01")) })
	s.d.untilCondition("failed again", hasFailed)
	s.provision("config", "diff").says(t, exitDone, "3 in sync")
	if got := s.findFailure(); got.Run != failure.Run {
		t.Errorf("the failed upgrade has become %+v", got)
	}
	s.d.stays("the failed upgrade", func() bool { return s.machine("node-02").Installers() == installers })
	if all, err := s.d.Suspensions(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("the suspensions are %+v (%v), but that of the failure must last (I19)", all, err)
	}
	s.wantCordoned("node-02")

	s.pushTalos(broken, before)
	s.untilReady()
	s.allRun(before)
	s.wantCordoned()
}

func TestI8AnOrderedRolloutWaitsForItsClusterAfterAPowerCut(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndOne}, "", "")
	open := s.closeGate()
	order, _ := startTalking(t, "reboot", "--config", s.ConfigFile(), "--cluster", "prod", "--gate-timeout", "20s", "--yes", "-o", "json")
	order.await("the first turn", reaches("Gated", ""))
	s.d.kill()
	for _, m := range s.Machines() {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	open()

	s.d = startDaemon(t, s.Fleet)
	s.d.until("the first attempt", func() bool {
		all, err := s.d.Upgrades(t.Context())
		return err == nil && len(all) == 1 && (all[0].Blocked != "" || all[0].IsStopped())
	})
	s.provision("bmc", "power", "on", "--yes").says(t, exitDone)
	s.untilReady()
	if diff := cmp.Diff(s.each(3), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.wantCordoned()
}

func TestI24ResumeFindsACordonOnItsNode(t *testing.T) {
	t.Parallel()
	for _, since := range []string{"a later rollout", "the loss of the state"} {
		t.Run("after "+since, func(t *testing.T) {
			t.Parallel()
			s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndTwoWorkers, Adjust: func(m *fleet.Machine) {
				m.Faults.UpgradeRollsBack = m.Name == "node-02"
			}})
			s.command("--to", patched, "--node", "node-[02-03]", "--yes").says(t, exitFailed)
			s.provision("resume", "--exclude", "node-02", "--yes").says(t, exitDone)
			if since == "a later rollout" {
				s.provision("reboot", "--node", "node-03", "--yes").says(t, exitDone)
			} else if err := os.RemoveAll(filepath.Join(folderOf(s.Fleet), "state")); err != nil {
				t.Fatal(err)
			}
			s.wantCordoned("node-02")

			s.provision("resume", "--dry-run").says(t, exitDone)
			s.wantCordoned("node-02")
			s.provision("resume").says(t, exitDone, "uncordoned node-02")
			s.wantCordoned()
		})
	}
}

func TestResumeDoesNotRepeatAFlagThatWasRefused(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne})
	boot := s.failInFirmware("node-02", "reboot", "--node", "node-02")
	boot()
	s.provision("reboot", "--continue", "--node", "node-02", "--no-drain", "--yes").says(t, exitRefused, "--no-drain")
	s.provision("resume").says(t, exitDone, "1 rebooted")
	s.wantNoBlockers()
}

func TestI24ResumeLetsTheDaemonInstallANewNodeAndThenContinuesTheRollout(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndTwoWorkers}, "  autoInstall: true\n", "")
	const file = "nodes/prod/node-03.yaml"
	s.remove("node-03", "--yes").says(t, exitDone)
	edit(t, s.Fleet, file, "install: true", "install: false")
	s.push()
	s.untilReady()

	open := s.closeGate()
	order, _ := startTalking(t, "reboot", "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02", "--yes", "-o", "json")
	order.await("the first turn", reaches("Gated", ""))
	s.provision("stop").says(t, exitDone)
	open()
	edit(t, s.Fleet, file, "install: false", "install: true")
	s.push()

	s.provision("resume", "--yes").says(t, exitDone, "1 rebooted")
	s.untilReady()
	s.allRun(before)
}

func TestI24ADaemonTakesARevertAndTheRemovalOfADeadNodeBeforeAFailedReboot(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndTwoWorkers}, "  autoConfigure: true\n", "")
	s.Kubernetes("prod").StopKubelet("node-02")
	if err := s.Kubernetes("prod").AddPod(t.Context(), kubeapi.Pod{Namespace: "default", Name: "stuck", Node: "node-02"}); err != nil {
		t.Fatal(err)
	}
	s.provision("reboot", "--drain-timeout", "5s", "--evict-bare-pods", "--yes").says(t, exitFailed, string(rollout.VerdictDrain))
	s.Kubernetes("prod").StartKubelet("node-02")

	put(t, s.Fleet, "p.yaml", labelPatch)
	s.push()
	s.d.until("the config", func() bool { return wasConfigured(s.machine("node-01")) })
	s.d.untilCondition("failed again", func(c api.Condition) bool { return c.Has(api.BlockerRolloutFailed) && c.Running == "" })
	s.wantCordoned() // the drain was undone

	s.kill("node-03")
	s.remove("node-03", "--dead", "--yes").says(t, exitDone)
	s.deleteNodeFile("node-03")
	s.push()
	s.provision("resume").says(t, exitDone, "2 rebooted")
	s.untilReady()
	s.wantCordoned()
}

func TestAConfigChangeBesideAStoppedRolloutReportsItsNodesThroughADaemon(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndOne}, "", "")
	open := s.closeGate()
	order, _ := startTalking(t, "reboot", "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02", "--yes", "-o", "json")
	order.await("the first turn", reaches("Gated", ""))
	s.provision("stop").says(t, exitDone)
	open()

	put(t, s.Fleet, "p.yaml", labelPatch)
	s.push()
	s.provision("config", "apply", "--yes").says(t, exitDone, "2 changed, 0 failed")
	if c := shownCondition(t, s.Fleet); !c.Has(api.BlockerRolloutStopped) {
		t.Errorf("the condition is %+v", c)
	}
	s.provision("resume").says(t, exitDone, "1 rebooted")
	s.untilReady()
}
