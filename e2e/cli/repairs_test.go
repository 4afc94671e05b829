package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func (g growingCluster) readNodeFile(name string) string {
	g.t.Helper()
	text, err := os.ReadFile(filepath.Join(folderOf(g.Fleet), "nodes", "demo", name+".yaml"))
	if err != nil {
		g.t.Fatal(err)
	}
	return string(text)
}

func TestAFormerMembersDataDiskIsOnlyOverwrittenWhenItsDataIsNamed(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	g.do("install --yes").says(t, exitDone)
	m := g.Machines()[1]
	m.AddFormat("/dev/sda", talosnode.Bluestore)
	m.ReplaceDisk("/dev/nvme0n1", bootDisk("USED"))
	m.AddFormat("/dev/nvme0n1", "xfs")
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "/dev/disk/by-id/nvme-B-node-02", "/dev/sda")

	g.do("install --yes --node node-02 --reinstall node-02 --no-drain --wipe-volumes EPHEMERAL").says(t, exitRefused, "--install-disk auto", "bluestore")
	g.do("install --yes --node node-02").says(t, exitRefused, "--wipe-volumes bluestore")
	g.do("cluster init --install-disk auto").says(t, exitUsage, "no empty disk")
	g.do("cluster init --install-disk /dev/nvme0n1").says(t, exitDone)
	g.do("install --yes --node node-02").says(t, exitRefused, "--wipe-volumes xfs")
	g.do("install --yes --node node-02 --wipe-volumes xfs").says(t, exitDone)
	if left := m.LeftOn("/dev/sda"); m.Disk.State().Device != "/dev/nvme0n1" || !slices.Equal(left, []string{talosnode.Bluestore}) {
		t.Errorf("Talos is on %q, and the data disk has %q", m.Disk.State().Device, left)
	}
}

func TestDiscoverFollowsANewBoardOnlyForAHeldNodeAndAfterAConfirmation(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	g.do("install --yes").says(t, exitDone)
	m, file := g.Machines()[1], g.readNodeFile("node-02")
	if err := m.ReplaceBoard(t.Context()); err != nil {
		t.Fatal(err)
	}
	g.discover(1, "--yes").says(t, exitRefused, "`provision hold node-02 --cluster demo --reason repair`")
	g.do("hold node-02 --reason repair").says(t, exitDone)
	g.discover(1).says(t, exitRefused, m.Hardware.BoardSerial, "--yes")
	if diff := cmp.Diff(file, g.readNodeFile("node-02")); diff != "" {
		t.Fatalf("without a confirmation (-want +got):\n%s", diff)
	}
	g.discover(1, "--yes").says(t, exitDone)
	g.do("release node-02").says(t, exitDone)
	g.do("bmc power on --node node-02 --yes").says(t, exitDone)
	upgradeSite{t, g.Fleet}.eventually("the node to be healthy", func() bool { return g.do("cluster health").status == exitDone })
	if len(m.SentConfigs()) > 2 || m.Disk.State().InstalledOn == "" {
		t.Errorf("it has not kept its installation: %d configs were sent", len(m.SentConfigs()))
	}
}

func TestDiscoverShowsTheNewNICOfANodeThatIsNotHeld(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	m, file := g.Machines()[1], g.readNodeFile("node-02")
	if err := m.ReplaceNIC(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	g.discover(1, "--yes").says(t, exitDone, m.Hardware.MACs[1], "`provision hold node-02 --cluster demo --reason repair`")
	if diff := cmp.Diff(file, g.readNodeFile("node-02")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestANewNICGetsTheAddressThatTheOldOneHasJustLeased(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	m := g.Machines()[1]
	old := m.Hardware.MACs[1]
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "interface: eno2", "interface: "+old)
	g.do("install --yes").says(t, exitDone)
	g.do("install --yes --node node-02 --reinstall node-02 --no-drain").says(t, exitDone)
	g.do("hold node-02 --reason repair").says(t, exitDone)
	if err := m.ReplaceNIC(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	g.discover(1, "--yes").says(t, exitDone)
	g.do("release node-02").says(t, exitDone)
	g.do("install --yes --node node-02 --reinstall node-02 --no-drain --wipe-volumes EPHEMERAL").says(t, exitDone)
	g.do("cluster health").says(t, exitDone)
}

func TestDiscoverGivesNoHeldNodeTheMachineOfAnother(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	g.do("hold node-02 --reason repair").says(t, exitDone)
	first, second := g.Machines()[0].BMC().URL(), g.Machines()[1].BMC().URL()
	edit(t, g.Fleet, "nodes/demo/node-01.yaml", first, "https://127.0.0.1:1")
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", second, first)
	file := g.readNodeFile("node-02")
	g.discover(0, "--yes").says(t, exitRefused, "demo/node-01")
	if diff := cmp.Diff(file, g.readNodeFile("node-02")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAnInterfaceOfAFormerBoardIsReportedAndKeepsItsNodeFromAWipe(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	m := g.Machines()[1]
	old := m.Hardware.MACs[1]
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "interface: eno2", "interface: "+old)
	g.do("install --yes").says(t, exitDone)
	g.do("hold node-02 --reason repair").says(t, exitDone)
	if err := m.ReplaceBoard(t.Context()); err != nil {
		t.Fatal(err)
	}
	g.discover(1, "--yes").says(t, exitDone)
	g.do("release node-02").says(t, exitDone)
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "interface: "+m.Hardware.MACs[1], "interface: "+old)
	g.do("inventory validate").says(t, exitDone, old, "warnings: 1")
	g.do("install --yes --node node-02 --reinstall node-02").says(t, exitRefused, old)
	if !m.Disk.State().Configured() || m.Powered() {
		t.Error("it was wiped or powered on")
	}
}

func TestNodesWithDifferentImagesNeedNoFlagForNewNodesOrATalosconfig(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 3)
	usual, gpu := strings.Repeat("a", 64), strings.Repeat("b", 64)
	edit(t, g.Fleet, "nodes/_defaults.yaml", "schematicID:", "# schematicID:")
	edit(t, g.Fleet, "nodes/demo/node-01.yaml", "bmc:", "schematicID: "+gpu+"\nbmc:")
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "bmc:", "schematicID: "+usual+"\nbmc:")
	g.do("cluster init").says(t, exitDone)
	g.discover(2, "--complete").says(t, exitDone)
	if file := g.readNodeFile("node-03"); !strings.Contains(file, usual) {
		t.Errorf("the new worker has\n%s", file)
	}
}

func TestEachDiskOfAWipeHasItsOwnResult(t *testing.T) {
	t.Parallel()
	var zeroed atomic.Int32
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 2).Clusters, Adjust: func(m *fleet.Machine) {
		m.AddFormat("/dev/vdb", "xfs")
		m.AddFormat("/dev/vdc", "xfs")
		m.WriteZeroes = func(_ context.Context, device string) error {
			if strings.HasSuffix(device, "vdc") {
				return errors.New("input/output error")
			}
			zeroed.Add(1)
			return nil
		}
	}})
	failed := s.remove("node-03", "--wipe-data-disks=zeroes", "--yes")
	if failed.says(t, exitFailed, "input/output error"); strings.Contains(failed.out+failed.err, "response was lost") {
		t.Errorf("it doubts an answer: %+v", failed)
	}
	failed = s.provision("resume", "--yes")
	failed.says(t, exitFailed)
	wiped, skipped := s.wipedBy("removal"), s.skippedByNewestJob()["node-03"]
	if !slices.Equal(slices.Compact(wiped), []string{"DATA0003-1 zeroes verified"}) || !slices.Equal(skipped, []string{"/dev/vdc"}) || zeroed.Load() != 1 {
		t.Errorf("the history has %q as wiped, and %q as not wiped; the good disk was zeroed %d times", wiped, skipped, zeroed.Load())
	}
	_, advice, _ := strings.Cut(failed.out+failed.err, "to finish without")
	s.runQuoted(advice, "--abandon").says(t, exitDone)
	s.runQuoted(advice, "remove", "--yes").says(t, exitDone, "/dev/vdc")
	if slices.Contains(s.nodeObjects(), "node-03") {
		t.Error("it is still in the cluster")
	}
}

func TestAReinstallationFinishesWithoutADiskThatFailsItsWipe(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, TimeScale: 0.01, Adjust: func(m *fleet.Machine) {
		m.AddFormat("/dev/vdb", "xfs")
		m.WriteZeroes = func(context.Context, string) error { return errors.New("input/output error") }
	}})
	s.allowInstalls()
	failed := s.onNode("install", "node-02", "--reinstall", "node-02", "--wipe-data-disks=zeroes", "--yes")
	failed.says(t, exitFailed, "input/output error")
	if skipped := s.skippedByNewestJob()["node-02"]; !slices.Equal(skipped, []string{"/dev/vdb"}) {
		t.Errorf("the history has %q as not wiped", skipped)
	}
	_, advice, _ := strings.Cut(failed.out+failed.err, "to finish without")
	s.runQuoted(advice, "--reinstall", "--yes").says(t, exitDone)
	s.verdictIs(verdict.Healthy)
}

func TestAReinstallationOfANodeWithoutInstallTrueDoesNotSucceed(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01})
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: false")
	s.onNode("plan", "node-02", "--reinstall", "node-02").says(t, exitRefused, "node-02.yaml")
	s.onNode("install", "node-02", "--reinstall", "node-02", "--yes").says(t, exitRefused, "node-02.yaml")
	s.wantHarmed()
}

func TestANewServerAtTheBMCAddressOfADeadOneIsShownAsNotInstalled(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01}, "", "")
	s.kill("node-02")
	s.remove("node-02", "--dead", "--yes").says(t, exitDone)
	m, dir := s.machine("node-02"), folderOf(s.Fleet)
	dead := m.Hardware.Serial
	if err := m.ReplaceServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{"nodes", "configs"} {
		clitest.RunGit(t, dir, "mv", folder+"/prod/node-02.yaml", folder+"/prod/node-07.yaml")
	}
	edit(t, s.Fleet, "nodes/prod/node-07.yaml", dead, m.Hardware.Serial)
	edit(t, s.Fleet, "configs/prod/node-07.yaml", "node-02", "node-07")
	s.push()

	var detail api.NodeDetail
	s.eventually("the new server to be no member", func() bool {
		described := provision(t, "describe", "node-07", "--config", s.ConfigFile(), "-o", "json")
		return json.Unmarshal([]byte(described.out), &detail) == nil && detail.Health != nil && detail.Health.Status == lifecycle.NotMember
	})
	if detail.Hold != nil {
		t.Errorf("it has the hold %+v", detail.Hold)
	}
	s.runQuoted(detail.Health.Hint, "install", "--yes").says(t, exitDone)
	s.untilReady()
}

func TestTheRecipeForDisposalLeavesNothingOnTheDisksOrInTheCluster(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, TimeScale: 0.01, Adjust: func(m *fleet.Machine) { m.AddFormat("/dev/vdb", "xfs") }})
	s.allowInstalls()
	s.onNode("install", "node-02", "--reinstall", "node-02", "--until", "maintenance", "--wipe-data-disks=zeroes", "--yes").says(t, exitDone)
	s.provision("wipe", "node-02", "--disk", "/dev/vda", "--method", "zeroes", "--yes").says(t, exitDone)
	s.remove("node-02", "--yes").says(t, exitDone)
	if left := s.machine("node-02").Partitions(); len(left) > 0 || slices.Contains(s.nodeObjects(), "node-02") {
		t.Errorf("it has %+v, and Kubernetes has %v", left, s.nodeObjects())
	}
	s.verdictIs(verdict.Healthy)
}

func TestAVolumeTakesItsReplacedDiskAtOnce(t *testing.T) {
	t.Parallel()
	const volume = "apiVersion: v1alpha1\nkind: UserVolumeConfig\nname: data\nprovisioning: {diskSelector: {match: 'disk.serial == \"%s\"'}, maxSize: 4GiB}\n"
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Adjust: func(m *fleet.Machine) { m.AddDisk("/dev/vdb") }})
	m := s.machine("node-02")
	put(t, s.Fleet, "p.yaml", fmt.Sprintf(volume, m.Device("/dev/vdb").Serial))
	s.apply("--node", "node-02").says(t, exitDone)
	m.ReplaceDisk("/dev/vdb", talosnode.Device{Path: "/dev/vdb", Size: 100 << 30, Transport: "virtio", Serial: "NEW"})
	m.Feed(true)
	s.eventually("the node to run", func() bool { return s.running()["node-02"] != "" })
	put(t, s.Fleet, "p.yaml", fmt.Sprintf(volume, "NEW"))
	applied := s.apply("--node", "node-02")
	applied.says(t, exitDone)
	diff := s.provision("config", "diff", "--node", "node-02")
	if said := applied.out + applied.err + diff.out; strings.Contains(said, "reinstallation") || diff.status != exitDone || m.LeftOn("/dev/vdb") == nil {
		t.Errorf("the new disk has %q:\n%s", m.LeftOn("/dev/vdb"), said)
	}
}
