package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

const keptFile = "/var/lib/data/kept"

var toAfter = slices.Clip(slices.Concat(withoutKubernetes, []string{"--to", after}))

// loseNode upgrades one node until the rollout has given up waiting for it. It returns that output, and the disk before.
func (s upgradeSite) loseNode(name string, args ...string) (result, talosnode.DiskState) {
	s.t.Helper()
	s.allowInstalls()
	disk := s.machine(name).Disk
	if err := disk.Update(func(d *talosnode.DiskState) { d.HostFiles = []string{keptFile} }); err != nil {
		s.t.Fatal(err)
	}
	former := disk.State()
	r := s.command(append(args, "--node", name, "--yes", "--reboot-timeout", "3s")...)
	r.says(s.t, exitFailed)
	return r, former
}

// wantRecovered checks that a node runs its former Talos, boots it by default, and has all that was on its disk.
func (s upgradeSite) wantRecovered(name string, former talosnode.DiskState) {
	s.t.Helper()
	got := s.machine(name).Disk.State()
	if got.Version != former.Version || got.Schematic != former.Schematic || s.running()[name] != former.Version {
		s.t.Errorf("%s runs %q, and boots %s with %s next", name, s.running()[name], got.Version, got.Schematic)
	}
	keptState := got.Volume == former.Volume && bytes.Equal(got.MachineConfig, former.MachineConfig)
	if !keptState || got.EtcdMember != former.EtcdMember || !slices.Contains(got.HostFiles, keptFile) {
		s.t.Errorf("%s has kept STATE: %t, and has the etcd member %x and the files %q", name, keptState, got.EtcdMember, got.HostFiles)
	}
	if boots := s.machine(name).Boots(); boots[len(boots)-1].Source != "disk" || boots[len(boots)-1].Kexec {
		s.t.Errorf("the last boot of %s is %+v", name, boots[len(boots)-1])
	}
}

func breakVersionOn(name string) func(*fleet.Machine) {
	return func(m *fleet.Machine) {
		if m.Name == name {
			m.Faults.UnbootableVersion = after
		}
	}
}

func TestANodeThatCannotBootItsUpgradeComesBackByThePrintedCommand(t *testing.T) {
	t.Parallel()
	threePlanes := []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}
	for _, tt := range []struct {
		name, node string
		clusters   []fleet.Cluster
		adjust     func(*fleet.Machine)
	}{
		{"a worker", "node-02", oneAndOne, breakVersionOn("node-02")},
		{"one of three control planes", "node-02", threePlanes, breakVersionOn("node-02")},
		{"the only control plane", "node-01", oneAndOne, breakVersionOn("node-01")},
		{"with GRUB", "node-02", oneAndOne, func(m *fleet.Machine) { m.Platform = "pcbios"; m.Faults.UnbootableVersion = after }},
		{"the new version sees no disk", "node-02", oneAndOne, func(m *fleet.Machine) { m.DisklessVersion = after }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newUpgradeSite(t, fleet.Config{Clusters: tt.clusters, TimeScale: 0.01, Adjust: tt.adjust})
			failed, former := s.loseNode(tt.node, append(toAfter, "--single-node")...)
			for _, command := range [][]string{{"plan"}, {"cluster", "health"}, {"status"}} {
				if r := s.provision(command...); !strings.Contains(r.out+r.err, "--to "+before+" --method pxe") {
					t.Errorf("%v does not offer the way back:\n%s%s", command, r.out, r.err)
				}
			}
			others := s.boots()
			s.runQuoted(failed.out+failed.err, "pxe", "--yes", "--no-drain").says(t, exitDone)
			s.wantRecovered(tt.node, former)
			others[tt.node] += 2
			if diff := cmp.Diff(others, s.boots()); diff != "" {
				t.Errorf("boots (-want +got):\n%s", diff)
			}
			s.verdictIs(verdict.Healthy)
			if c := shownCondition(t, s.Fleet); c.Has(api.BlockerRolloutFailed, api.BlockerRolloutStopped) {
				t.Errorf("the failed upgrade is still open: %+v", c)
			}
		})
	}
}

func TestAnInstallationLeavesALostNodeThatSeesNoDiskRecoverable(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: func(m *fleet.Machine) { m.DisklessVersion = after }})
	_, former := s.loseNode("node-02", toAfter...)
	refused := s.provision("install", "--node", "node-02", "--yes")
	refused.says(t, exitRefused)
	s.runQuoted(refused.out+refused.err, "pxe", "--yes", "--no-drain").says(t, exitDone)
	s.wantRecovered("node-02", former)
}

func TestALostNodeGetsItsPreviousSchematicBack(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: breakVersionOn("node-02")})
	s.setSchematic("customization: {systemExtensions: {officialExtensions: [siderolabs/zfs]}}")
	failed, former := s.loseNode("node-02", toAfter...)
	s.runQuoted(failed.out+failed.err, "pxe", "--yes", "--no-drain").says(t, exitDone)
	s.wantRecovered("node-02", former)
}

func TestARecoveryBootsWithTheArgumentsOfThePreviousSchematic(t *testing.T) {
	t.Parallel()

	const arguments = "customization: {extraKernelArgs: [pci=realloc=off]"

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, RegisterSchematics: true, Adjust: breakVersionOn("node-02")})
	s.setSchematic(arguments + "}")
	s.command(append(withoutKubernetes, "--to", before, "--node", "node-02", "--yes")...).says(t, exitDone)

	put(t, s.Fleet, "schematic.yaml", arguments+", systemExtensions: {officialExtensions: [siderolabs/zfs]}}\n")
	failed, former := s.loseNode("node-02", toAfter...)
	s.runQuoted(failed.out+failed.err, "pxe", "--yes", "--no-drain").says(t, exitDone)
	s.wantRecovered("node-02", former)

	boots := s.machine("node-02").Boots()
	if recovery := boots[len(boots)-2]; recovery.Source != "network" || !strings.Contains(recovery.Cmdline, "pci=realloc=off") {
		t.Errorf("the recovery has booted %+v", recovery)
	}
}

func TestALostNodeWithVirtualMediaIsSentToItsBootMenu(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: breakVersionOn("node-02")})
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "bmc:\n", "bmc:\n  boot: virtual-media\n")
	failed, _ := s.loseNode("node-02", toAfter...)

	for _, r := range []result{failed, s.provision("cluster", "health"), s.provision("plan")} {
		if text := r.out + r.err; strings.Contains(text, "--method pxe") || !strings.Contains(text, "boot menu") {
			t.Errorf("the advice is not the boot menu:\n%s", text)
		}
	}

	s.command(append(withoutKubernetes, "--node", "node-02", "--to", before, "--method", "pxe", "--yes")...).says(t, exitRefused, "virtual media")
}

// loseNodeWithGRUB returns a site whose worker a person has brought back in the boot menu.
func loseNodeWithGRUB(t *testing.T) upgradeSite {
	t.Helper()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: func(m *fleet.Machine) {
		m.Platform = "pcbios"
		m.Faults.UnbootableVersion = after
	}})

	failed, _ := s.loseNode("node-02", toAfter...)
	failed.says(t, exitFailed, "talosctl rollback")

	s.machine("node-02").BootPreviousEntry()
	s.eventually("the previous version to run", func() bool { return s.running()["node-02"] == before })
	s.verdictIs(verdict.Healthy, "unbooted-installation")

	return s
}

func TestWithGRUBNoInstallerOverwritesTheOnlySlotThatBoots(t *testing.T) {
	t.Parallel()

	s := loseNodeWithGRUB(t)
	s.provision("resume", "--yes").says(t, exitFailed, "talosctl rollback")
	s.provision("resume", "--yes").says(t, exitFailed)

	if disk := s.machine("node-02").Disk.State(); disk.PreviousVersion != before {
		t.Errorf("its slots have %s and %s", disk.Version, disk.PreviousVersion)
	}
}

func TestWithGRUBTheDoubtOutlastsTheRolloutUntilARebootEndsIt(t *testing.T) {
	t.Parallel()

	s := loseNodeWithGRUB(t)
	s.provision("resume", "--abandon", shownCondition(t, s.Fleet).Blockers[0].Run, "--yes").says(t, exitDone)
	s.verdictIs(verdict.Healthy, "unbooted-installation")
	s.command(append(withoutKubernetes, "--node", "node-02", "--to", "v1.13.9", "--yes")...).says(t, exitRefused, "talosctl rollback")

	// That is what the rollback does.
	err := s.machine("node-02").Disk.Update(func(d *talosnode.DiskState) {
		d.Version, d.PreviousVersion = d.PreviousVersion, d.Version
		d.Entry, d.PreviousEntry = d.PreviousEntry, d.Entry
	})
	if err != nil {
		t.Fatal(err)
	}

	s.rebootWorker("--powercycle").says(t, exitDone)
	s.verdictIs(verdict.Healthy)
}

func TestOnlyALostNodeIsBootedWhileItIsUnreachable(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01})
	s.allowInstalls()
	upgraded, _ := s.run("--node", "node-02")
	upgraded.says(t, exitDone)
	if err := s.machine("node-02").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	r := s.command(append(withoutKubernetes, "--node", "node-02", "--to", before, "--downgrade", "--method", "pxe", "--yes")...)
	if r.status != exitRefused || s.machine("node-02").Powered() {
		t.Errorf("it is powered on: %t, after %+v", s.machine("node-02").Powered(), r)
	}
}

func TestALostControlPlaneIsLeftAloneWhileEtcdMayNeedIt(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}, TimeScale: 0.01, Adjust: breakVersionOn("node-02")})
	failed, _ := s.loseNode("node-02", toAfter...)
	if err := s.machine("node-03").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.runQuoted(failed.out+failed.err, "pxe", "--yes", "--no-drain").says(t, exitRefused, "etcd-quorum")
	if n := s.machine("node-02").BMC().PowerOns(); n != 0 {
		t.Errorf("it was powered on %d times", n)
	}
}

func TestHealthReportsADefaultBootEntryThatHasNeverBooted(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Adjust: breakVersionOn("node-02")})
	s.loseNode("node-02", toAfter...)
	s.machine("node-02").BootPreviousEntry()
	s.eventually("the previous version to run", func() bool { return s.running()["node-02"] == before })
	report := s.verdictIs(verdict.Healthy, "unbooted-installation")
	if len(report.Findings) != 1 || !strings.Contains(report.Findings[0].Hint, "talosctl rollback") {
		t.Errorf("the findings are %+v", report.Findings)
	}
	s.provision("resume", "--yes").says(t, exitFailed, "talosctl rollback")
}

func TestWithADaemonStatusLeadsFromALostNodeToReady(t *testing.T) {
	t.Parallel()
	for name, revertsFirst := range map[string]bool{"the revert comes first": true, "the revert comes last": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newGitSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: breakVersionOn("node-02")}, "", "")
			s.allowInstalls()
			s.pushTalos(before, after)
			_, former := s.loseNode("node-02")
			if revertsFirst {
				s.pushTalos(after, before)
				s.d.untilCondition("without the rollout", func(c api.Condition) bool { return !c.Has(api.BlockerRolloutFailed) })
			}
			s.d.untilCondition("advising the network boot", func(c api.Condition) bool { return strings.HasSuffix(c.Next, "--method pxe") })
			s.eventually("its Node to be NotReady", func() bool { return s.remove("node-02", "--dead", "--dry-run").status == exitDone })
			s.provision("cluster", "health").says(t, exitFailed, "--to "+before+" --method pxe")
			pasteNext(t, s.Fleet, s.provision("status"))
			s.wantRecovered("node-02", former)
			if !revertsFirst {
				s.d.untilCondition("suspended without a next command", func(c api.Condition) bool { return c.Status == api.ConditionSuspended && c.Next == "" })
				s.provision("resume").says(t, exitRefused, "node-02")
				s.pushTalos(after, before)
			}
			s.untilReady()
			if cordoned := s.cordoned(); len(cordoned) > 0 {
				t.Errorf("%v are cordoned", cordoned)
			}
		})
	}
}

func TestAnUpgradeThatIsStoppedWhileItsNodeIsDownOffersTheRecovery(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: breakVersionOn("node-02")}, "", "")
	s.allowInstalls()
	s.pushTalos(before, after)
	former, boots := s.machine("node-02").Disk.State(), s.boots()["node-02"]
	p := s.start("--node", "node-02")
	s.awaitMachine("it boots the new version", func() bool { return s.boots()["node-02"] > boots })
	s.provision("stop").says(t, exitDone)
	p.end()
	s.eventually("its Node to be NotReady", func() bool { return s.remove("node-02", "--dead", "--dry-run").status == exitDone })
	s.runQuoted(s.findBlocker(api.BlockerRolloutStopped).Hint, "pxe", "--yes").says(t, exitDone)
	if got := s.machine("node-02").Disk.State(); got.Version != before || got.Volume != former.Volume {
		t.Errorf("its disk has %s in the volume %s", got.Version, got.Volume)
	}
}

func TestI19AResumedRecoveryKeepsTheNodeFromTheUpgradeThatHasLostIt(t *testing.T) {
	t.Parallel()

	s := newGitSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: breakVersionOn("node-02")}, "", "")
	s.allowInstalls()
	s.pushTalos(before, after)
	_, former := s.loseNode("node-02")
	s.eventually("its Node to be NotReady", func() bool { return s.remove("node-02", "--dead", "--dry-run").status == exitDone })

	boots := s.boots()["node-02"]
	endPause := s.machine("node-02").PauseKernel()
	recovery := s.start("--node", "node-02", "--to", before, "--method", "pxe")
	s.awaitMachine("it boots from the network", func() bool { return s.boots()["node-02"] > boots })
	s.provision("stop").says(t, exitDone)
	recovery.end()
	endPause()

	s.provision("resume", "--yes").says(t, exitDone)
	s.wantRecovered("node-02", former)

	if c := shownCondition(t, s.Fleet); c.Status != api.ConditionSuspended || c.Next != "" {
		t.Errorf("the cluster is %s, and its next command is %q", c.Status, c.Next)
	}
}

func TestARecoveryLeavesANodeAloneThatHasBootedItsUpgradeAfterAll(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01})
	m := s.machine("node-02")

	endPOST := m.PausePOST()
	s.loseNode("node-02", toAfter...)
	s.undergo("node-02", fleet.PowerLoss)
	endPOST()

	endInstaller := m.PauseInstaller()
	installers := m.Installers()
	recovery := s.start("--node", "node-02", "--to", before, "--method", "pxe", "--no-drain")
	s.awaitMachine("the installer of the recovery", func() bool { return m.Installers() > installers })

	if err := recovery.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}

	recovery.end()
	s.undergo("node-02", fleet.PowerLoss)
	endInstaller()
	s.undergo("node-02", fleet.PowerReturn)
	s.awaitMachine("the new version", func() bool { return s.running()["node-02"] == after })

	boots := s.boots()
	s.provision("resume", "--yes").says(t, exitFailed)

	health := s.provision("cluster", "health")
	s.runQuoted(health.out+health.err, "--abandon").says(t, exitDone)

	if diff := cmp.Diff(boots, s.boots()); diff != "" || m.Disk.State().Version != after {
		t.Errorf("its disk has %s, and the boots are (-want +got):\n%s", m.Disk.State().Version, diff)
	}
}

// allowInstalls marks the nodes install: true, unless they are.
func (s upgradeSite) allowInstalls() {
	s.t.Helper()
	file := filepath.Join(folderOf(s.Fleet), "nodes", "_defaults.yaml")
	text, err := os.ReadFile(file)
	if err != nil {
		s.t.Fatal(err)
	}
	writeFile(s.t, file, strings.Replace(string(text), "install: false", "install: true", 1))
}
