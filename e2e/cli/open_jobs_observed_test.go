package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func undergo(t *testing.T, m *fleet.Machine, event string) {
	t.Helper()

	if err := m.Undergo(t.Context(), event); err != nil {
		t.Fatal(err)
	}
}

func wantOpenInstall(t *testing.T, f *fleet.Fleet, nodes ...string) {
	t.Helper()

	var got []string
	for _, b := range shownCondition(t, f).Blockers {
		if b.Code == api.BlockerInstallStopped {
			got = append(got, b.Nodes...)
		}
	}

	if !slices.Equal(got, nodes) {
		t.Fatalf("an installation is open for %v, want %v", got, nodes)
	}
}

func startTwoWorkers(t *testing.T) upgradeSite {
	t.Helper()

	s := running(t, 1, 2, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")

	return s
}

// obstacles keep node-03 out of a plan until mend is called.
var obstacles = map[string]func(upgradeSite) (mend func()){
	"a hold": func(s upgradeSite) func() {
		s.provision("hold", "node-03", "--reason", "repair").says(s.t, exitDone)

		return func() { s.provision("release", "node-03").says(s.t, exitDone) }
	},
	"a silent BMC": func(s upgradeSite) func() {
		undergo(s.t, s.machine("node-03"), fleet.BMCSilence)

		return func() { undergo(s.t, s.machine("node-03"), fleet.BMCRecovery) }
	},
	"install: false": func(s upgradeSite) func() {
		edit(s.t, s.Fleet, "nodes/prod/node-03.yaml", "install: true", "install: false")

		return func() { edit(s.t, s.Fleet, "nodes/prod/node-03.yaml", "install: false", "install: true") }
	},
}

func TestI29ANodeThatThePlanLeftOutStaysInItsReinstallation(t *testing.T) {
	t.Parallel()

	for name, obstruct := range obstacles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startTwoWorkers(t)
			mend := obstruct(s)

			for _, attempt := range []string{reinstallWorkers, "resume --yes", reinstallWorkers} {
				s.provision(strings.Fields(attempt)...)
				s.wantWipes(1, 0)
				wantOpenInstall(t, s.Fleet, "node-03")
			}

			mend()
			s.provision(strings.Fields(reinstallWorkers)...).says(t, exitDone)
			s.wantWipes(1, 1)
			wantOpenInstall(t, s.Fleet)
		})
	}
}

func TestI29ARepetitionThatAcceptsALossOnlyWipesTheNodeThatWasHeldForIt(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 2, func(m *fleet.Machine) {
		if m.Name == "node-03" {
			m.AddVolume("cache", "/dev/vda")
		}
	})
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")

	s.provision(strings.Fields(reinstallWorkers)...).says(t, exitRefused, "--wipe-volumes")
	wantOpenInstall(t, s.Fleet, "node-03")

	s.provision(strings.Fields(reinstallWorkers+" --wipe-volumes cache")...).says(t, exitDone)
	s.wantWipes(1, 1)
	wantOpenInstall(t, s.Fleet)
}

func TestI15ARetriedReinstallationNeverWipesTheMachineThatHasTakenTheName(t *testing.T) {
	t.Parallel()

	s := failSecondReinstall(t)
	reinstall := strings.Fields("install --node node-03 --reinstall node-03 --no-drain")

	swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-03.yaml")
	swapFiles(t, s.Fleet, "../configs/prod/node-02.yaml", "../configs/prod/node-03.yaml")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", "hostname: node-03", "hostname: node-02")
	edit(t, s.Fleet, "configs/prod/node-03.yaml", "hostname: node-02", "hostname: node-03")

	printed := s.refusesTwice(reinstall...)
	s.wantWipes(1, 0)

	s.runQuoted(printed, "--abandon", "--yes").says(t, exitDone)
	wantPlan(t, planned(t, s.Fleet, "prod", reinstall[1:]...), api.ActionInstall, "")
}

func TestI29ANodeThatWasReadyTooLateIsNotWipedAgain(t *testing.T) {
	t.Parallel()
	const reinstall = "install --node node-02 --reinstall node-02 --no-drain --yes"
	s := running(t, 3, 0, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms\n  readyTimeout: 1s")

	resume := s.machine("node-02").PauseEtcdPull()
	for _, attempt := range []string{reinstall, "resume --yes"} {
		s.provision(strings.Fields(attempt)...).says(t, exitFailed)
		s.wantWipes(1, 0)
	}

	resume()
	edit(t, s.Fleet, "provision.yaml", "readyTimeout: 1s", "readyTimeout: 2m")
	s.provision(strings.Fields(reinstall)...).says(t, exitDone)
	s.wantWipes(1, 0)
	wantOpenInstall(t, s.Fleet)

	s.provision(strings.Fields(reinstall)...).says(t, exitDone) // the job is done, so this is a new order
	s.wantWipes(2, 0)
}

func TestI15ARequestThatIsRefusedAsAWholeLeavesNoWipeToResume(t *testing.T) {
	t.Parallel()
	s := startTwoWorkers(t)
	mend := obstacles["a hold"](s)

	s.provision(strings.Fields("install --reinstall node-03 --no-drain --yes")...).says(t, exitRefused)
	mend()

	wantOpenInstall(t, s.Fleet)
	s.provision("resume", "--yes").says(t, exitDone)
	s.wantWipes(0, 0)
}

func TestI29AHeldMemberIsNoPartOfAPlainInstallation(t *testing.T) {
	t.Parallel()
	s := startTwoWorkers(t)
	obstacles["a hold"](s)

	s.provision(strings.Fields("install --reinstall node-02 --no-drain --yes")...).says(t, exitRefused)

	s.wantWipes(1, 0)
	wantOpenInstall(t, s.Fleet)
}

func TestI29AReinstallationEndsWhenAnotherJobInstallsItsMachine(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	g.do("install --yes").says(t, exitDone)
	edit(t, g.Fleet, "provision.yaml", "talos:\n", "serve:\n  autoInstall: true\ntalos:\n")
	m := g.Machines()[1]
	m.ReplaceDisk("/dev/nvme0n1", bootDisk("NEW"))

	g.do("install --yes --node node-02 --reinstall node-02 --no-drain --wipe-volumes EPHEMERAL").says(t, exitFailed)
	wantOpenInstall(t, g.Fleet, "node-02")

	d := startDaemon(t, g.Fleet)
	d.stays("the empty disk", func() bool { return !m.Disk.State().Configured() })
	d.afterEdit(func() { g.do("cluster init --install-disk auto").says(t, exitDone) })
	d.until("the installation", func() bool {
		jobs, err := d.Jobs(t.Context(), "demo")

		return err == nil && m.Disk.State().Configured() && !slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Active })
	})

	wantOpenInstall(t, g.Fleet)
}

// With the whole cluster off, nobody can say in advance that the node is a member.
func TestI29AnInstallationEndsWhenItsNodeTurnsOutToBeAMember(t *testing.T) {
	t.Parallel()
	s := startTwoWorkers(t)
	for _, m := range s.Machines() {
		undergo(t, m, fleet.PowerLoss)
	}

	if err := os.RemoveAll(filepath.Join(folderOf(s.Fleet), "state")); err != nil {
		t.Fatal(err)
	}

	s.provision("install", "--node", "node-01", "--yes").says(t, exitDone)

	wantOpenInstall(t, s.Fleet)
}

func TestI29AnUpgradeThatNeverBeganEndsWhenItsNodesRunItsVersion(t *testing.T) {
	t.Parallel()
	s := startTwoWorkers(t)
	upgrade := "upgrade --to " + after + " " + strings.Join(withoutKubernetes, " ") + " --yes --node "
	j := &interruptedJob{upgradeSite: s, row: interruptedKind{command: upgrade + "node-02,node-03"}, failpoint: filepath.Join(t.TempDir(), "failpoint")}

	for write := 1; write < 5 && !shownCondition(t, s.Fleet).Has(api.BlockerRolloutStopped); write++ {
		j.run(jobEndings[0], write)
	}

	s.provision(strings.Fields(upgrade+"node-02")...).says(t, exitDone)
	s.findBlocker(api.BlockerRolloutStopped)

	s.provision(strings.Fields(upgrade+"node-03")...).says(t, exitDone)
	if c := shownCondition(t, s.Fleet); c.Has(api.BlockerRolloutStopped) {
		t.Errorf("the condition is %+v", c)
	}
}

func TestStatusForgetsANewNodeThatHasFailedOnceItsFileIsDeleted(t *testing.T) {
	t.Parallel()
	s, _ := prepareNewCluster(t)
	refuseBootOverrides(s, "node-02")
	s.provision("install", "--yes").says(t, exitFailed)

	if err := os.Remove(filepath.Join(folderOf(s.Fleet), "nodes/prod/node-02.yaml")); err != nil {
		t.Fatal(err)
	}

	var rows []store.Node
	if err := json.Unmarshal([]byte(s.provision("status", "-o", "json").out), &rows); err != nil || len(rows) != 1 {
		t.Errorf("status has %+v, %v", rows, err)
	}

	wantOpenInstall(t, s.Fleet)
}
