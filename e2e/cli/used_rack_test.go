package cli_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// usedRack has the nine machines of fleet.Machine.MakeUsed, and remembers which of their devices were zeroed.
type usedRack struct {
	upgradeSite
	zeroed sync.Map // by "NODE DEVICE"
}

// notLocal are the devices of the rack that no wipe of all data disks may touch.
var notLocal = map[string][]string{
	"node-01": {"/dev/sdc", "/dev/sr0"}, "node-06": {"/dev/nvme0n1", "/dev/sdc"}, "node-07": {"/dev/sdc"},
	"node-08": {"/dev/mmcblk0", "/dev/mmcblk0boot0", "/dev/mtdblock0"},
}

func TestAUsedRackIsDiscoveredInstalledUpgradedAndDisposedOf(t *testing.T) {
	t.Parallel()
	r := new(usedRack)
	r.upgradeSite = upgradeSite{t, startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 6}}, TalosVersion: "v1.14.0", MachineConfigs: true,
		TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
		Adjust: func(m *fleet.Machine) {
			m.MakeUsed()
			m.WriteZeroes = func(_ context.Context, device string) error {
				r.zeroed.Store(m.Name+" "+device, true)
				return nil
			}
		},
	})}
	edit(t, r.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	edit(t, r.Fleet, "provision.yaml", "talos:\n", fastUpgrade+"talos:\n")
	for _, step := range []func(){r.discoverMachines, r.installPastTheMirror, r.upgradePastFailingControllers, r.refuseBusyDisks, r.refuseInstallDisks, r.dispose, r.checkDevices} {
		if step(); t.Failed() {
			return
		}
	}
}

func (r *usedRack) discoverMachines() {
	for _, m := range r.Machines() {
		if err := os.Remove(filepath.Join(folderOf(r.Fleet), "nodes/prod", m.Name+".yaml")); err != nil {
			r.t.Fatal(err)
		}
	}
	r.dropDefaults("machineConfig", "talosconfig")
	if err := os.RemoveAll(filepath.Join(folderOf(r.Fleet), "configs")); err != nil {
		r.t.Fatal(err)
	}
	r.provision("inventory", "discover", "--bmc", bmcList(r.Fleet), "--write").says(r.t, exitDone)
	for _, m := range r.Machines() {
		edit(r.t, r.Fleet, "nodes/prod/"+m.Name+".yaml", "install: false # set ip first, then true", "ip: "+m.IP.String()+"\ninstall: true")
	}
	r.provision("--until", "maintenance", "--yes").says(r.t, exitDone)
	r.provision("describe", "node-04").says(r.t, exitDone, "md127")
}

var printedWipe = regexp.MustCompile("`provision (wipe [^`]+)`")

// runWipe runs the first wipe that a command has printed.
func (s upgradeSite) runWipe(printed result) {
	s.t.Helper()
	found := printedWipe.FindStringSubmatch(printed.out + printed.err)
	if found == nil {
		s.t.Fatalf("no wipe is proposed: %+v", printed)
	}
	s.provision(append(strings.Fields(found[1]), "--yes")...).says(s.t, exitDone)
}

func (r *usedRack) installPastTheMirror() {
	planned := r.provision("cluster", "init", "--control-planes", "node-[01-03]")
	planned.says(r.t, exitDone, "bluestore", "md127")
	refused := r.provision("--yes")
	refused.says(r.t, exitRefused, "/dev/sda and /dev/sdb", printedWipe.FindString(planned.out))
	if m := r.machine("node-04"); len(m.Harms())+len(m.SentConfigs()) > 0 {
		r.t.Fatalf("the member of the mirror got a config: %+v", m.Harms())
	}
	r.runWipe(refused)
	if again := r.provision("cluster", "init"); printedWipe.MatchString(again.out) {
		r.t.Errorf("it still asks for the wipe: %s", again.out)
	}
	r.provision("--yes").says(r.t, exitDone)
	for _, m := range r.Machines() {
		if disk := m.Disk.State().Device; disk != m.Devices[0].Path {
			r.t.Errorf("%s has Talos on %q", m.Name, disk)
		}
	}
}

func (r *usedRack) upgradePastFailingControllers() {
	r.provision("cluster", "health").says(r.t, exitDone, "network.RouteSpecController", "runtime.KernelParamSpecController")
	r.provision("upgrade", "--to", "v1.14.1", "--no-drain", "--running-kubernetes", "v1.35.0", "--yes").says(r.t, exitDone)
	for _, m := range r.Machines() {
		if version := m.Disk.State().Version; version != "v1.14.1" {
			r.t.Errorf("%s runs %s", m.Name, version)
		}
	}
}

func (r *usedRack) refuseBusyDisks() {
	r.machine("node-06").SetDiskUsers(talosnode.DiskUser{Command: "postgres", Device: "/dev/drbd1000", MountPoint: "/pgdata"})
	for _, c := range [][3]string{
		{"node-05", "sdc", "no-data-disk"}, {"node-05", "sdb", "disk-shared"}, {"node-06", "sdb", "/pgdata"},
		{"node-06", "sdc", "no-data-disk"}, {"node-06", "nvme0n1", "no-data-disk"}, {"node-07", "sdb", "tank"},
	} {
		r.onNode("wipe", c[0], "--disk", c[1], "--no-drain", "--yes").says(r.t, exitRefused, c[2])
	}
	r.provision("--reinstall", "node-09", "--wipe-data-disks=", "--yes").says(r.t, exitUsage)
}

func (r *usedRack) refuseInstallDisks() {
	for _, c := range [][3]string{{"node-06", "/dev/sdc", "remote"}, {"node-08", "/dev/mtdblock0", "flash"}} {
		file := "nodes/prod/" + c[0] + ".yaml"
		text := textOf(r.t, filepath.Join(folderOf(r.Fleet), file))
		put(r.t, r.Fleet, file, regexp.MustCompile(`installDisk.*\n`).ReplaceAllString(text, "")+"installDisk: "+c[1]+"\n")
		r.onNode("install", c[0], "--reinstall", c[0], "--no-drain", "--yes").says(r.t, exitRefused, c[2])
		put(r.t, r.Fleet, file, text)
	}
}

func (r *usedRack) dispose() {
	r.provision("--reinstall", "node-[01-09]", "--until", "maintenance", "--wipe-data-disks=zeroes", "--accept-data-loss", "--no-drain", "--yes").
		says(r.t, exitDone, "/pgdata", "warning: node-08: /dev/mtdblock0")
	want := maps.Clone(notLocal)
	want["node-05"] = []string{"/dev/sdc"}
	if diff := cmp.Diff(want, r.skippedByNewestJob()); diff != "" {
		r.t.Errorf("the skipped disks in the history (-want +got):\n%s", diff)
	}
	for _, m := range r.Machines() {
		if wiped := r.onNode("wipe", m.Name, "--disk", m.Devices[0].Path, "--method", "zeroes", "--yes"); m.Name == "node-05" {
			r.runWipe(wiped)
		} else {
			wiped.says(r.t, exitDone)
		}
	}
}

func (s upgradeSite) skippedByNewestJob() map[string][]string {
	s.t.Helper()
	var history []store.Past
	if err := json.Unmarshal([]byte(s.provision("history", "-o", "json").out), &history); err != nil || history[0].Wiped == nil {
		s.t.Fatalf("the history is %+v: %v", history, err)
	}
	skipped := map[string][]string{}
	for _, d := range history[0].Wiped.Skipped {
		skipped[d.Node] = append(skipped[d.Node], d.Disk.Path)
	}
	return skipped
}

func (r *usedRack) checkDevices() {
	for _, m := range r.Machines() {
		for _, d := range m.Devices {
			local := d.Transport != "" && !slices.Contains(notLocal[m.Name], d.Path)
			if _, zeroed := r.zeroed.Load(m.Name + " " + d.Path); zeroed != local || local && m.LeftOn(d.Path) != nil {
				r.t.Errorf("%s of %s was zeroed: %t, and has %q", d.Path, m.Name, zeroed, m.LeftOn(d.Path))
			}
		}
		for _, harm := range m.Harms() {
			if slices.ContainsFunc(harm.Lost, func(p talosnode.Partition) bool { return slices.Contains(notLocal[m.Name], p.Disk) }) {
				r.t.Errorf("%s has lost %+v", m.Name, harm.Lost)
			}
		}
	}
}

func TestARemovalNamesTheDiskThatItLeavesOutWithItsCommand(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters, Adjust: func(m *fleet.Machine) {
		m.Devices = append(talosnode.DefaultDevices(), fleet.USBDisk("sda", "Stick", 16e9))
		m.AddFormat("/dev/sda", "vfat")
	}})
	m, removed := s.machine("node-02"), s.toMaintenance("node-02", "--wipe-data-disks")
	removed.says(t, exitDone, "warning: node-02: /dev/sda")
	if skipped := s.skippedByNewestJob()[m.Name]; !slices.Equal(skipped, []string{"/dev/sda"}) || m.LeftOn("/dev/sda") == nil {
		t.Errorf("it has skipped %q, and left %q", skipped, m.LeftOn("/dev/sda"))
	}
	if s.runWipe(removed); m.LeftOn("/dev/sda") != nil {
		t.Error("the printed command has not wiped it")
	}
}

func TestI21ARemovalNamesTheDisksThatAnUnfinishedOneHasNotWiped(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 2).Clusters, Adjust: func(m *fleet.Machine) {
		m.AddFormat("/dev/vdb", "xfs")
		m.WriteZeroes = func(context.Context, string) error { return syscall.EIO }
	}})
	s.remove("node-02", "--wipe-data-disks=zeroes", "--yes").says(t, exitFailed)
	s.remove("node-02", "--yes").says(t, exitRefused, "--wipe-data-disks=zeroes", "resume --cluster prod --abandon")
	s.provision("resume").says(t, exitRefused, "/dev/vdb", "--yes")
	swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-03.yaml") // I11
	s.provision("resume", "--yes").says(t, exitRefused, "another machine", "resume --cluster prod --abandon")
	swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-03.yaml")
	s.provision("resume", "--exclude", "node-02").says(t, exitDone)
	s.remove("node-02", "--yes").says(t, exitDone, "warning: node-02: /dev/vdb", syscall.EIO.Error())
	if skipped := s.skippedByNewestJob()["node-02"]; !slices.Equal(skipped, []string{"/dev/vdb"}) {
		t.Errorf("the history has skipped %q", skipped)
	}
}
