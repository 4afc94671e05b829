package cli_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Talos 1.15 lists no etcd service before its bootstrap.
const talos115 = "v1.15.0"

func TestANewClusterOfTalos115IsBootstrappedOnce(t *testing.T) {
	t.Parallel()

	clusters := []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}
	s := upgradeSite{t, startFleet(t, fleet.Config{Clusters: clusters, MachineConfigs: true, TalosVersion: talos115})}

	s.provision("install", "--yes").says(t, exitDone)

	if got := s.Clusters()[0]; got.Bootstraps != 1 || len(got.Members) != 3 {
		t.Errorf("the cluster is %+v", got)
	}
}

// Talos would accept the bootstrap, and forget it in the reboot for a corrected mirror. The cluster would then look as if it had lost its etcd.
func TestI22Talos115IsNotBootstrappedBeforeItHasPulledAnImage(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Clusters: []fleet.Cluster{one}, MachineConfigs: true, TalosVersion: talos115})
	resume := f.Machines()[0].PauseKubeletPull()

	p := startProcessOn(t, f, "prod")
	p.await("a wait or a bootstrap", func(e store.Event) bool { return strings.Contains(e.Message, "kubelet of") || bootstraps(f) > 0 })

	if n := bootstraps(f); n != 0 {
		t.Errorf("etcd was bootstrapped %d times during the pull", n)
	}

	resume()
	p.await("Ready", reaches("Ready", ""))

	if status := p.end(); status != exitDone || bootstraps(f) != 1 {
		t.Errorf("status %d after %d bootstraps", status, bootstraps(f))
	}
}

func TestAClusterOfTalos115IsRestored(t *testing.T) {
	t.Parallel()

	s := newRestoreSite(t, fleet.Config{TalosVersion: talos115})
	s.loseData("node-02", "node-03")

	s.restore("--yes").says(t, exitDone)
	s.isRestored("backed up", 1, threePlanes...)
}

func TestAMigrationTogetherWithASettingOfEtcdIsNotRolledBack(t *testing.T) {
	t.Parallel()

	s := newRenderedSite(t, fleet.Config{Clusters: []fleet.Cluster{one}, TalosVersion: "v1.14.1"}, "v1.35.0", "")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: v1.14.1", "talosVersion: "+talos115)
	s.upgradeTo(talos115, "--yes").says(t, exitDone)

	s.provision("config", "migrate", "--yes").says(t, exitDone)
	put(t, s.Fleet, "p.yaml", "{apiVersion: v1alpha1, kind: EtcdMemberConfig, extraArgs: {quota-backend-bytes: '4294967296'}}\n")

	s.apply().says(t, exitDone)
	s.provision("config", "diff").says(t, exitDone)
}

func TestTheStepsForANodeThatGetsNoTimeAfterItsUpgradeEndAtReady(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until an upgrade gives a node up")

	s := newRenderedSite(t, fleet.Config{Clusters: oneAndTwoWorkers, TalosVersion: "v1.13.9", Adjust: func(m *fleet.Machine) { m.Faults.NoNTS = true }}, "v1.35.0", "")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: v1.13.9", "talosVersion: v1.14.1")

	if codes := s.plannedCodes("--no-drain", "--running-kubernetes", "v1.35.0"); !slices.Contains(codes, finding.CodeConfigWarning) {
		t.Errorf("the plan does not mention NTS: %v", codes)
	}

	s.upgradeTo("v1.14.1", "--canary", "node-02", "--yes").says(t, exitFailed)
	s.provision("cluster", "health", "-o", "json").says(t, exitFailed, string(causes.NoTimeSync))

	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion:", "ntp: 10.0.0.1\ntalosVersion:")
	s.provision("config", "apply", "--no-drain", "--yes").says(t, exitDone)

	s.provision("resume", "--yes").says(t, exitDone)
	s.allRun("v1.14.1")
}

func TestTheTimeServerThatThePlanAdvisesReachesNodesWhosePatchesConfigureTheNetwork(t *testing.T) {
	t.Parallel()

	s := newRenderedSite(t, fleet.Config{Clusters: oneAndTwoWorkers, TalosVersion: "v1.13.9"}, "v1.35.0", "")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: v1.13.9", "networkFrom: patches\ntalosVersion: v1.14.1")

	s.provision("upgrade", "--dry-run", "--no-drain", "--single-node", "--running-kubernetes", "v1.35.0").says(t, exitDone, "machine.time.servers")

	put(t, s.Fleet, "p.yaml", "machine: {time: {servers: [10.0.0.1]}}\n")
	s.provision("config", "diff").says(t, exitFailed, "machine.time.servers")
}

func TestI24AnInterruptedConfigChangeDoesNotHideThatEtcdHasLostItsData(t *testing.T) {
	t.Parallel()

	s := newRenderedSite(t, fleet.Config{Clusters: oneAndTwoWorkers, TalosVersion: talos115}, "v1.35.0", "")
	m := s.machine("node-01")
	s.provision("install", "--yes").says(t, exitDone) // the state now knows the cluster's etcd

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.swappiness: '1'}}\n")

	var isTried atomic.Bool

	release := make(chan struct{})
	m.BeforeAnswer(func(r talosnode.ApplyRequest) {
		if !r.DryRun {
			isTried.Store(true)
			<-release
		}
	})

	p := startCommand(t, "config", "apply", "--cluster", "prod", "--no-drain", "--yes", "-o", "json", "--config", s.ConfigFile())
	s.awaitMachine("the config is tried", isTried.Load)
	_ = p.cmd.Process.Kill() // end reports a process that goes on
	p.end()
	close(release)

	s.undergo("node-01", fleet.PowerLoss)
	if err := m.Disk.Update(func(d *talosnode.DiskState) { d.EtcdMember = 0 }); err != nil {
		t.Fatal(err)
	}
	s.undergo("node-01", fleet.PowerReturn)

	s.awaitMachine("the diagnosis advises a restore", func() bool {
		return strings.Contains(s.provision("cluster", "health").out, "next: provision cluster restore")
	})
}
