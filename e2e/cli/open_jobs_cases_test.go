package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

func (s upgradeSite) countWipes(node string) (wipes int) {
	for _, harm := range s.machine(node).Harms() {
		if len(harm.Lost) > 0 {
			wipes++
		}
	}
	return wipes
}

func (s upgradeSite) findBlocker(code string) api.Blocker {
	s.t.Helper()
	c := shownCondition(s.t, s.Fleet)
	i := slices.IndexFunc(c.Blockers, func(b api.Blocker) bool { return b.Code == code })
	if i < 0 {
		s.t.Fatalf("the condition lacks %s: %+v", code, c)
	}
	return c.Blockers[i]
}

// runQuoted runs the command of a text that has a flag.
func (s upgradeSite) runQuoted(text, flag string, more ...string) result {
	s.t.Helper()
	for _, args := range printedCommands(text) {
		if slices.Contains(args, flag) {
			return provision(s.t, slices.Concat(args, more, []string{"--config", s.ConfigFile()})...)
		}
	}
	s.t.Fatalf("no command has %s: %s", flag, text)
	return result{}
}

const reinstallWorkers = "install --node node-02,node-03 --reinstall node-02,node-03 --no-drain --yes"

// failSecondReinstall lets a hook fail for node-03 after node-02 is reinstalled, and then fixes the hook.
func failSecondReinstall(t *testing.T) upgradeSite {
	t.Helper()
	s := running(t, 1, 2, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	h := s.addScriptedHook()
	writeFile(t, h.before, `test "$PROVISION_NODE" != node-03`)
	s.provision(strings.Fields(reinstallWorkers)...).says(t, exitRefused)
	writeFile(t, h.before, "true")
	s.wantWipes(1, 0)
	return s
}

func (s upgradeSite) wantWipes(second, third int) {
	s.t.Helper()
	if got := []int{s.countWipes("node-02"), s.countWipes("node-03")}; !slices.Equal(got, []int{second, third}) {
		s.t.Fatalf("node-02 and node-03 were wiped %v times, want %d and %d", got, second, third)
	}
}

func TestI29ARetriedReinstallationSparesItsFinishedNode(t *testing.T) {
	t.Parallel()
	for _, retry := range []string{"resume --yes", reinstallWorkers} {
		t.Run(retry, func(t *testing.T) {
			t.Parallel()
			s := failSecondReinstall(t)
			s.provision(strings.Fields(retry)...).says(t, exitDone)
			s.wantWipes(1, 1)
			if c := shownCondition(t, s.Fleet); len(c.Blockers) > 0 {
				t.Errorf("the condition is %+v", c)
			}
		})
	}
}

func TestI29AnOrderAfterAJobWasGivenUpIsCarriedOutInFull(t *testing.T) {
	t.Parallel()
	s := failSecondReinstall(t)
	s.runQuoted(s.findBlocker(api.BlockerInstallStopped).Hint, "--abandon").says(t, exitDone)
	s.provision("resume", "--yes").says(t, exitDone)
	s.wantWipes(1, 0)
	s.provision(strings.Fields(reinstallWorkers)...).says(t, exitDone)
	s.wantWipes(2, 1)
}

func TestI15EndingAFreezeWipesNothing(t *testing.T) {
	t.Parallel()
	s := failSecondReinstall(t)
	s.provision("suspend", "--reason", "freeze").says(t, exitDone)
	s.provision("resume", "--yes").says(t, exitDone)
	resumed := s.provision("resume", "--yes")
	s.wantWipes(1, 0)
	s.runQuoted(resumed.err, "--reinstall", "--yes").says(t, exitDone)
	s.wantWipes(1, 1)
}

func TestI29ALaterJobLeavesARemovalOpenAndResumeLeavesItAlone(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, before)
	h := s.addScriptedHook()
	s.killInHook(h, "remove node-02")
	s.provision("reboot", "--node", "node-03", "--yes").says(t, exitDone)
	s.provision("resume", "--yes").says(t, exitDone)
	s.wantWipes(0, 0)
	s.runQuoted("`"+s.findBlocker(api.BlockerRemoval).Command+"`", "remove", "--yes").says(t, exitDone)
	if c := shownCondition(t, s.Fleet); s.machine("node-02").Powered() || c.Has(api.BlockerRemoval) {
		t.Errorf("node-02 is not removed: %+v", c)
	}
}

func TestI29ARemovedNodeLeavesTheRolloutThatNamesIt(t *testing.T) {
	t.Parallel()
	for _, nodes := range []string{"node-02", "node-02,node-03"} {
		t.Run(nodes, func(t *testing.T) {
			t.Parallel()
			s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 2).Clusters})
			resume := s.machine("node-02").PausePOST()
			defer resume()
			s.provision("reboot", "--node", nodes, "--reboot-timeout", "3s", "--yes").says(t, exitFailed)
			s.provision("bmc", "power", "off", "--node", "node-02", "--yes").says(t, exitDone)
			s.eventually("the removal", func() bool { return s.remove("node-02", "--dead", "--yes").status == exitDone })
			if err := os.Remove(filepath.Join(folderOf(s.Fleet), "nodes/prod/node-02.yaml")); err != nil {
				t.Fatal(err)
			}
			s.provision("resume", "--yes").says(t, exitDone)
			if c, boots := shownCondition(t, s.Fleet), len(s.machine("node-03").Boots()); len(c.Blockers) > 0 || boots != strings.Count(nodes, "node") {
				t.Errorf("node-03 has booted %d times, and the condition is %+v", boots, c)
			}
		})
	}
}

func TestI11AReinstallationThatIsFinishedUnderANewNameIsClosed(t *testing.T) {
	t.Parallel()
	s := failSecondReinstall(t)
	for _, folder := range []string{"nodes/prod", "configs/prod"} {
		folder = filepath.Join(folderOf(s.Fleet), folder)
		if err := os.Rename(filepath.Join(folder, "node-03.yaml"), filepath.Join(folder, "heron-03.yaml")); err != nil {
			t.Fatal(err)
		}
	}
	edit(t, s.Fleet, "configs/prod/heron-03.yaml", "hostname: node-03", "hostname: heron-03")
	s.provision("resume", "--yes").says(t, exitDone)
	s.wantWipes(1, 1)
	if c := shownCondition(t, s.Fleet); c.Has(api.BlockerInstallStopped) {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI29GivingUpAKilledReinstallationRunsTheHookThatItOwes(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 2, nil)
	h := s.addScriptedHook()
	ran := filepath.Join(t.TempDir(), "ran")
	writeFile(t, h.after, "echo $PROVISION_NODE >>"+ran)
	s.killInHook(h, "install --node node-02 --reinstall node-02 --no-drain")
	abandoned := s.runQuoted(s.findBlocker(api.BlockerInstallStopped).Hint, "--abandon")
	abandoned.says(t, exitDone)
	if got := textOf(t, ran); got != "node-02\n" {
		t.Errorf("the step after has run for %q", got)
	}
	s.wantWipes(0, 0)
	s.runQuoted(abandoned.err, "--reinstall", "--yes").says(t, exitDone)
	s.wantWipes(1, 0)
}

func TestI29AFailedDefragmentationStaysOpenUntilItIsResumed(t *testing.T) {
	t.Parallel()
	s, _ := prepareControlPlanes(t)
	h := s.addScriptedHook()
	writeFile(t, h.before, `test "$PROVISION_NODE" != node-02`)
	s.provision("cluster", "defrag", "--yes").says(t, exitRefused)
	writeFile(t, h.before, "true")
	s.provision("resume", "--yes").says(t, exitDone)
	if got := slices.Compact(slices.Sorted(slices.Values(s.Clusters()[0].Defragmented))); !slices.Equal(got, firstThreeNodes) {
		t.Errorf("only %v are defragmented", got)
	}
	if c := shownCondition(t, s.Fleet); len(c.Blockers) > 0 {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI19AStoppedJobThatItsOwnCommandFinishesNamesTheEndOfTheSuspension(t *testing.T) {
	t.Parallel()
	s := failSecondReinstall(t)
	s.provision("stop")
	finished := s.provision(strings.Fields(reinstallWorkers)...)
	finished.says(t, exitDone)
	s.findBlocker(api.BlockerSuspended)
	s.runQuoted(finished.err, "resume").says(t, exitDone)
	if c := shownCondition(t, s.Fleet); len(c.Blockers) > 0 {
		t.Errorf("the condition is %+v", c)
	}
}
