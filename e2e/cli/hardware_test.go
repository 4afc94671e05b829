package cli_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func (s upgradeSite) undergo(node string, events ...string) {
	s.t.Helper()

	for _, event := range events {
		if err := s.machine(node).Undergo(s.t.Context(), event); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s upgradeSite) rebootWorker(args ...string) result {
	s.t.Helper()

	return s.provision(slices.Concat([]string{"reboot", "--node", "node-02", "--no-drain", "--yes"}, args)...)
}

func mentions(text string) func(store.Event) bool {
	return func(e store.Event) bool { return strings.Contains(e.Message, text) }
}

func TestARolloutQuotesTheBMCOfAServerThatStopsInPOST(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	s.undergo("node-02", fleet.DIMMFault)
	s.rebootWorker("--dry-run").says(t, exitDone, fleet.FailedDIMM)

	r := s.rebootWorker("--powercycle", "--reboot-timeout", "2s", "-o", "json")
	failure := wantFailure(t, eventsOf(t, r.out), rollout.VerdictGone, fleet.FailedDIMM)
	if strings.Contains(failure.Hint, "--bmc-rescue") {
		t.Errorf("the advice is a power cycle: %s", failure.Hint)
	}

	s.provision("cluster", "health").says(t, exitFailed, fleet.FailedDIMM, "provision console node-02")
	s.wantHarmed()
}

func TestARolloutSaysThatTheNodeWhichItWaitsForIsOff(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	s.machine("node-02").PausePOST()

	reboot := strings.Fields("reboot --cluster prod --node node-02 --no-drain --powercycle --reboot-timeout 20s --yes -o json")
	p := startCommand(t, append(reboot, "--config", s.ConfigFile())...)
	p.await("the reboot", mentions("waiting for its reboot"))

	s.undergo("node-02", fleet.PowerLoss)
	p.await("the power in a wait", func(e store.Event) bool {
		return e.State == string(lifecycle.Rebooting) && strings.Contains(e.Message, "powered off")
	})
}

func TestASilentWorkerIsDiagnosedWithoutAStateAndAKubernetesAPI(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	s.undergo("node-02", fleet.DIMMFault, fleet.Reset)
	s.awaitMachine("the self-test", func() bool { return s.machine("node-02").Progress() == redfishtest.SelfTest })

	s.provision("cluster", "health").says(t, exitFailed, fleet.FailedDIMM, "next: provision console node-02")

	if r := s.provision("cluster", "health", "--timeout", "30s", "-o", "wide"); !strings.Contains(r.err, "waiting: node-02 has not got through its POST") {
		t.Errorf("the wait does not name the cause: %s", r.err)
	}
}

func TestI30ARescueLeavesThePowerOnDuringAFirmwareUpdate(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	s.undergo("node-02", fleet.UpdateStaging)

	r := s.rebootWorker("--powercycle", "--bmc-rescue", "--reboot-timeout", "2s", "-o", "json")
	wantFailure(t, eventsOf(t, r.out), rollout.VerdictGone, "Firmware Update: BIOS")
	s.provision("bmc", "power", "cycle", "--node", "node-02", "--yes").says(t, exitRefused, "Firmware Update: BIOS")
	s.wantHarmed()

	reinstall := strings.Fields("install --node node-02 --reinstall node-02 --wipe-volumes EPHEMERAL --dry-run")
	if r := s.provision(reinstall...); !strings.Contains(r.out, "node-02: its BMC reports a running") {
		t.Errorf("the plan does not warn of the update: %s", r.out)
	}

	s.undergo("node-02", fleet.UpdateEnd)
	s.provision("reboot", "--continue", "--no-drain", "--yes").says(t, exitDone)
	s.wantHarmed()
}

func TestAHookAndARebootRollOutFirmware(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	m := s.machine("node-02")
	staged := filepath.Join(t.TempDir(), "staged")

	writeFile(t, s.addScriptedHook().before, `echo "$PROVISION_NODE" >`+staged)
	s.undergo("node-02", fleet.UpdateStaging)

	run := startCommand(t, append(strings.Fields("reboot --cluster prod --exclude node-01 --powercycle --no-drain --yes -o json --config"), s.ConfigFile())...)
	s.awaitMachine("the update", func() bool { return m.BMC().Trouble().Update != "" })

	if got := textOf(t, staged); got != "node-02\n" {
		t.Errorf("the hook has staged the update for %q", got)
	}

	s.undergo("node-02", fleet.UpdateEnd)

	if status := run.end(); status != exitDone {
		t.Errorf("exit status %d", status)
	}
}

func TestI30AnInstallationWaitsForTheEndOfAFirmwareUpdate(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits for the next reading of the BMC")

	s := upgradeSite{t, newClusters(t, nil, one)}
	m := s.machine("node-01")

	s.undergo("node-01", fleet.UpdateStaging)
	s.provision("bmc", "power", "on", "--node", "node-01", "--yes").says(t, exitDone)
	s.awaitMachine("the update", func() bool { return m.BMC().Trouble().Update != "" })

	run := startProcessOn(t, s.Fleet, "prod")
	run.await("the wait for the update", mentions("Firmware Update: BIOS"))
	s.provision("cluster", "health").says(t, exitFailed, "Firmware Update: BIOS")
	s.undergo("node-01", fleet.UpdateEnd)

	if status := run.end(); status != exitDone || m.CutUpdates() != 0 {
		t.Errorf("exit status %d, after %d interrupted updates", status, m.CutUpdates())
	}
}

func TestAPOSTFailureAfterTheInstallerIsNotBlamedOnTheBootOrder(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, nil, one)}
	s.provision("install", "--yes", "--until", "maintenance").says(t, exitDone)
	s.undergo("node-01", fleet.DIMMFault)
	s.provision("install", "--yes", "--until", "configured").says(t, exitDone)
	s.awaitMachine("the self-test", func() bool { return s.machine("node-01").Progress() == redfishtest.SelfTest })
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2m", "installTimeout: 2s")

	_, events := provisionCluster(t, s.Fleet, "prod")
	if e := events["node-01"]; !strings.Contains(e.Error, fleet.FailedDIMM) || strings.Contains(e.Error+e.Hint, "boot order") {
		t.Errorf("the failure is %+v", e)
	}

	s.provision("cluster", "health").says(t, exitFailed, fleet.FailedDIMM, "next: provision console node-01")
}

func TestTheHardwareOfANodeBeginsWithItsDeadDrive(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 1, nil)
	s.undergo("node-02", fleet.DataDiskFault)

	s.provision("describe", "node-02", "--hardware").says(t, exitDone, "Critical", fleet.FailedDrive)
	s.provision("plan").says(t, exitDone, fleet.FailedDrive)
	s.rebootWorker().says(t, exitDone, fleet.FailedDrive)
	s.rebootWorker("--dry-run").says(t, exitDone, fleet.FailedDrive) // now the state identifies the machine
}

func TestAFailedVolumeIsNamedByTheRolloutAndByHealth(t *testing.T) {
	t.Parallel()

	const volume = "/dev/vdc-1"

	s := running(t, 1, 1, func(m *fleet.Machine) { m.AddDisk("/dev/vdc") })
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, s.Fleet, "p.yaml", "machine: {disks: [{device: /dev/vdc, partitions: [{mountpoint: /var/mnt/data}]}]}\n")
	s.apply("--node", "node-02").says(t, exitDone)

	s.undergo("node-02", fleet.DataDiskFault)
	r := s.rebootWorker("--verify-timeout", "5s", "-o", "json")
	wantFailure(t, eventsOf(t, r.out), rollout.VerdictNotReady, volume)
	s.provision("cluster", "health").says(t, exitFailed, volume, "input/output error", fleet.FailedDrive)

	s.undergo("node-02", fleet.DataDiskRepair)
	s.provision("reboot", "--continue", "--no-drain", "--yes").says(t, exitDone)
}

func TestAnInstallationQuotesAFailedPullAndRebootsTheNodeThatHasGivenUp(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) { m.Faults.PullTimeout = time.Millisecond }, one)}
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	edit(t, s.Fleet, "provision.yaml", "readyTimeout: 2m", "readyTimeout: 5s")
	s.undergo("node-01", fleet.MirrorOutage)

	s.provision("install", "--yes").says(t, exitFailed, "no route to host", "/etcd:")

	s.undergo("node-01", fleet.MirrorRecovery)
	edit(t, s.Fleet, "provision.yaml", "readyTimeout: 5s", "readyTimeout: 2m")
	s.provision("install", "--yes").says(t, exitDone)
	wantBootSources(t, s.machine("node-01"), "network", "disk", "disk")
}

func TestI9ThePlanOfARebootNamesPendingBIOSSettingsWithoutTheirValues(t *testing.T) {
	t.Parallel()

	const (
		pending = "/redfish/v1/Pending"
		secret  = "hunter2"
	)

	profile := redfishtest.Generic().Showing("Bios", redfishtest.Document{
		"Attributes":        redfishtest.Document{"IscsiChapSecret": ""},
		"@Redfish.Settings": redfishtest.Document{"SettingsObject": redfishtest.Document{"@odata.id": pending}},
	})
	profile.Extra = append(profile.Extra, redfishtest.Extra{
		Path: pending, Document: redfishtest.Document{"Attributes": redfishtest.Document{"IscsiChapSecret": secret}},
	})

	r := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Profile: profile}).rebootWorker("--dry-run")
	r.says(t, exitDone, string(finding.CodeBIOSPending), "IscsiChapSecret", "--powercycle")

	if strings.Contains(r.out, secret) {
		t.Errorf("the plan shows the value: %s", r.out)
	}
}

func TestHealthNotesBIOSVersionsThatDifferWithinAModel(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true, TalosVersion: after, Adjust: func(m *fleet.Machine) {
		m.BIOSVersion = "1.13." + m.Name[len(m.Name)-1:]
	}})

	s.verdictIs(verdict.Healthy, "bios-differs")
}

func TestI16ADeadNodeThatComesBackDuringItsRemovalIsKept(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true, TalosVersion: after})
	edit(t, s.Fleet, "provision.yaml", "rebootTimeout: 2m", "rebootTimeout: 40s")
	s.undergo("node-02", fleet.UpdateStaging, fleet.Reset)
	s.eventually("its Node to be NotReady", func() bool { return s.remove("node-02", "--dead", "--dry-run").status == exitDone })

	run := startCommand(t, "remove", "node-02", "--cluster", "prod", "--dead", "--yes", "-o", "json", "--config", s.ConfigFile())
	run.await("the wait for the update", mentions("Firmware Update: BIOS"))
	s.undergo("node-02", fleet.UpdateEnd)

	if status := run.end(); status != exitFailed {
		t.Fatalf("exit status %d", status)
	}

	s.eventually("the node to be Ready", func() bool { return s.running()["node-02"] == after })
	s.provision("resume", "--yes").says(t, exitRefused, "not dead")

	for range []string{"give up the removal", "lift the suspension", "release the node"} {
		pasteNext(t, s.Fleet, s.provision("cluster", "health"))
	}

	if r := s.provision("cluster", "health"); r.status != exitDone || strings.Contains(r.out, "next: ") || s.running()["node-02"] != after {
		t.Errorf("the node was not kept: %+v", r)
	}
}

func TestI15ANodeThatOnlyAnUpdateHasKeptDownIsNotWiped(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits for the next reading of the BMC")

	s := running(t, 1, 1, nil)
	s.allowInstalls()
	m := s.machine("node-02")
	installation := m.Disk.State().Volume

	s.undergo("node-02", fleet.UpdateStaging, fleet.Reset)
	s.awaitMachine("the update", func() bool { return m.BMC().Trouble().Update != "" })

	// The node is silent, and this fleet has no Kubernetes API that could report its claims.
	const reinstall = "install --cluster prod --node node-02 --reinstall node-02 --no-drain --wipe-volumes EPHEMERAL --yes -o json --config"

	run := startCommand(t, append(strings.Fields(reinstall), s.ConfigFile())...)
	run.await("the wait for the update", mentions("waiting up to"))

	startTalos := m.PauseKernel()
	s.undergo("node-02", fleet.UpdateEnd)
	run.await("the end of the update", mentions("has ended"))
	startTalos()

	if status := run.end(); status != exitRefused || m.Disk.State().Volume != installation || len(m.Boots()) != 2 {
		t.Errorf("exit status %d, after the boots %+v", status, m.Boots())
	}
}
