package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// showsEverywhere checks that each screen has the blockers and the next command of a condition.
func (s *gitSite) showsEverywhere(c api.Condition) {
	s.t.Helper()
	screens := map[string]string{
		"status": s.provision("status").out, "plan": s.provision("plan").out, "describe": s.provision("describe", "node-01").out,
		"the comment": strings.ReplaceAll(s.provision("plan", "-o", "markdown").out, `\`, ""),
	}
	s.d.says(0, c.Headline())
	screens["the log"] = s.d.log.String()
	for name, screen := range screens {
		if !strings.Contains(screen, c.Headline()) || !strings.Contains(screen, c.Next) || strings.Contains(screen, "--continue") {
			s.t.Errorf("%s does not show %+v:\n%s", name, c, screen)
		}
	}
	if !strings.HasPrefix(screens["status"], c.Headline()) {
		s.t.Errorf("status begins with something else:\n%s", screens["status"])
	}
}

func TestI19ACommitAloneHealsABadVersionAndABadPatch(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades machines through a daemon")
	config := fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, Adjust: func(m *fleet.Machine) {
		if m.Name == "node-03" {
			m.Faults.BrokenVersion = broken
		}
	}}
	s := newGitSite(t, config, "  autoUpgrade: true\n  autoConfigure: true\n", "")
	hasFailed := func(c api.Condition) bool { return c.Has(api.BlockerRolloutFailed) }

	s.pushTalos(before, broken)
	s.d.untilCondition("failed", hasFailed)
	c := s.d.untilCondition("about the cordon", func(c api.Condition) bool { return c.Has(api.BlockerCordoned) })
	if s.showsEverywhere(c); s.running()["node-02"] != broken {
		t.Fatalf("the nodes run %v", s.running())
	}
	s.pushTalos(broken, before)
	s.untilReady()
	if s.allRun(before); len(s.cordoned()) > 0 {
		t.Errorf("%q are cordoned", s.cordoned())
	}

	const typo, unrelated = "kubelet: {extraConfig: {maxPod: 250}}", "sysctls: {vm.swappiness: '1'}"
	put(t, s.Fleet, "p.yaml", "machine: {"+typo+"}")
	s.push()
	s.d.untilCondition("failed", hasFailed)
	sent := modes(s.machine("node-02"))
	put(t, s.Fleet, "p.yaml", "machine: {"+typo+", "+unrelated+"}")
	s.push()
	s.d.stays("the suspension", func() bool { return hasFailed(shownCondition(t, s.Fleet)) && modes(s.machine("node-02")) == sent })
	put(t, s.Fleet, "p.yaml", "machine: {"+strings.Replace(typo, "maxPod", "maxPods", 1)+", "+unrelated+"}")
	s.push()
	s.untilReady()
	s.provision("config", "diff").says(t, exitDone, "3 in sync")

	jobs, err := s.d.Jobs(t.Context(), "prod")
	failed := slices.DeleteFunc(jobs, func(j api.Job) bool { return j.Outcome != store.PastFailed || j.Failed != 1 })
	if err != nil || len(failed) != 2 {
		t.Errorf("the history has these failures: %+v, %v", failed, err)
	}
}

func TestResumeNeedsNoDaemonAndNoTerminalWithinTheApprovedPlan(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.BrokenVersion = broken })
	s.dropDefaults("machineConfig") // they name the installer
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, broken)
	s.command(append([]string{"--single-node", "--yes"}, withoutKubernetes...)...).says(t, exitFailed)
	s.provision("resume", "--dry-run").says(t, exitDone, "node-02")
	swapFiles(t, s.Fleet, "prod/node-01.yaml", "prod/node-02.yaml") // I11
	s.provision("resume", "--yes").says(t, exitRefused, string(finding.CodeWrongMachine))
	swapFiles(t, s.Fleet, "prod/node-01.yaml", "prod/node-02.yaml")
	s.provision("resume").says(t, exitFailed)
	if c := shownCondition(t, s.Fleet); s.machine("node-02").Installers() != 2 || !c.Has(api.BlockerRolloutFailed) {
		t.Fatalf("%d installers have run, and the condition is %+v", s.machine("node-02").Installers(), c)
	}

	edit(t, s.Fleet, "nodes/_defaults.yaml", broken, patched)
	again := append([]string{"--single-node", "--yes"}, withoutKubernetes...)
	s.command(again...).says(t, exitRefused, "provision resume --cluster prod")
	if got := suspensionCauses(t, s.provision("resume", "-o", "json")); got != "prod failure" {
		t.Errorf("resume has lifted %q", got)
	}
	s.command(again...).says(t, exitDone)
	s.allRun(patched)
}

func TestI24ANodeThatDiesInItsTurnIsRemovedAndTheRolloutGoesOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}})
	boot := s.machine("node-03").PausePOST()
	s.provision("reboot", "--node", "node-03", "--powercycle", "--reboot-timeout", "1s", "--yes").says(t, exitFailed)
	s.kill("node-03")
	boot()
	s.provision("remove", "node-02", "--yes").says(t, exitRefused, string(finding.CodeUnfinished))
	s.provision("remove", "node-03", "--dead", "--yes").says(t, exitDone)
	s.provision("resume")
	if c := shownCondition(t, s.Fleet); len(c.Blockers) > 0 {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI24HealthJudgesTheCommitInUseAfterATypoWasPushed(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndOne}, "", "")
	s.pushTalos(before, "latest")

	c := s.d.untilCondition("about the commit", func(c api.Condition) bool { return c.Has(api.BlockerRejected) })
	s.provision("cluster", "health").says(t, exitDone, c.Headline(), c.Next)
}
