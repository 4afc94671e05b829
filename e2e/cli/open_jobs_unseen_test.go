package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const reinstallWorker = "install --node node-02 --reinstall node-02 --no-drain --yes"

// recoverDuringReinstall kills the reinstallation of a worker that hangs in its POST. The worker then boots its old disk.
func recoverDuringReinstall(t *testing.T) upgradeSite {
	t.Helper()

	s := startTwoWorkers(t)
	s.undergo("node-02", fleet.PowerLoss)
	endPOST := s.machine("node-02").PausePOST()

	run := startCommand(t, append(strings.Fields(reinstallWorker+" --wipe-volumes EPHEMERAL --cluster prod -o json --config"), s.ConfigFile())...)
	run.await("the power-on", func(e store.Event) bool { return lifecycle.State(e.State) == lifecycle.PowerCycled })
	_ = run.cmd.Process.Kill() // end reports a process that goes on
	run.end()

	s.undergo("node-02", fleet.PowerLoss)
	endPOST()
	s.provision("bmc", "boot", "clear", "--node", "node-02", "--yes").says(t, exitDone)
	s.undergo("node-02", fleet.PowerReturn)
	s.eventually("the old installation", func() bool { return s.running()["node-02"] != "" })
	s.verdictIs(verdict.Healthy)

	return s
}

func TestI15NoRepetitionWipesAnInstallationThatItsOrderHasNotSeen(t *testing.T) {
	t.Parallel()

	s := recoverDuringReinstall(t)

	var refused result
	for _, attempt := range []string{"resume --yes", "resume --yes", reinstallWorker, reinstallWorker} {
		refused = s.provision(strings.Fields(attempt)...)
		s.wantWipes(0, 0)
		refused.says(t, exitRefused)
	}

	s.runQuoted(refused.out+refused.err, "--abandon", "--yes").says(t, exitDone)
	s.runQuoted(refused.out+refused.err, "--reinstall", "--no-drain", "--yes").says(t, exitDone)
	s.wantWipes(1, 0)
}

func TestI24TheDiagnosisOffersANewOrderForANodeThatHasRecovered(t *testing.T) {
	t.Parallel()

	s := recoverDuringReinstall(t)
	s.provision("resume", "--yes").says(t, exitRefused)

	screen := s.provision("cluster", "health")
	pasteNext(t, s.Fleet, screen)
	s.wantWipes(0, 0)
	wantOpenInstall(t, s.Fleet)

	s.runQuoted(screen.out, "--reinstall", "--yes").says(t, exitDone)
	s.wantWipes(1, 0)
}

func TestI15AReinstallationOfANodeThatStaysDownIsResumed(t *testing.T) {
	t.Parallel()

	s := startTwoWorkers(t)
	s.undergo("node-03", fleet.PowerLoss)
	mend := obstacles["a hold"](s)
	reinstall := strings.Fields(reinstallWorkers + " --wipe-volumes EPHEMERAL")
	s.provision(reinstall...).says(t, exitRefused)
	mend()

	s.provision(reinstall...).says(t, exitDone)
	s.wantWipes(1, 1)
}
