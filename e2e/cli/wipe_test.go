package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// newWipeSite has a control plane and two workers. Each has Ceph on /dev/vdb, LVM on /dev/vdc and partitions on /dev/vdd.
func newWipeSite(t *testing.T, version string) upgradeSite {
	t.Helper()
	return newUpgradeSite(t, fleet.Config{
		Kubernetes: true, TalosVersion: version, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, Adjust: (*fleet.Machine).AddUsedDisks,
	})
}

// disksLeft returns those data disks of a node that still have anything, also what Talos cannot see.
func (s upgradeSite) disksLeft(node string) []string {
	return slices.DeleteFunc([]string{"/dev/vdb", "/dev/vdc", "/dev/vdd"}, func(disk string) bool { return s.machine(node).LeftOn(disk) == nil })
}

// wipedBy returns "SERIAL METHOD VERIFIED" for the disks of the newest job.
func (s upgradeSite) wipedBy(kind string) (disks []string) {
	s.t.Helper()
	var history []store.Past
	r := provision(s.t, "history", "--config", s.ConfigFile(), "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &history); err != nil || len(history) == 0 || history[0].Kind != kind || history[0].By == "" || history[0].Wiped == nil {
		s.t.Fatalf("the history is %s%s", r.out, r.err)
	}
	for _, w := range history[0].Wiped.Disks {
		disks = append(disks, w.Disk.Serial+" "+w.Method+map[bool]string{true: " verified"}[w.Verified])
	}
	return disks
}

func TestAWipeIsRefusedUntilItsPrintedCommandCleansCephAndLVM(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, "v1.13.9")
	m := s.machine("node-02")
	ceph, lvm := m.Device("/dev/vdb").Serial, m.Device("/dev/vdc").Serial
	s.onNode("wipe", "node-02", "--disk", "/dev/vda", "--yes").says(t, exitRefused, "no-data-disk")
	s.onNode("wipe", "node-02", "--disk", "/dev/vdd1", "--yes").says(t, exitUsage, ceph, lvm)
	s.onNode("wipe", "node-02", "--disk", "/dev/vdd").says(t, exitRefused, "--yes")
	m.SetDiskUsers(talosnode.DiskUser{Command: "ceph-osd", Device: "/dev/vdb"})
	s.onNode("wipe", "node-02", "--disk", ceph, "--method", "zeroes", "--yes").says(t, exitRefused, "disk-in-use", "ceph-osd")
	m.SetDiskUsers()

	var plan api.WipePlan
	r := s.onNode("wipe", "node-02", "--disk", ceph, "--disk", lvm, "--dry-run", "-o", "json")
	r.says(t, exitRefused)
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil || len(m.Harms()) > 0 {
		t.Fatalf("plan %s: %v; harms %+v", r.out, err, m.Harms())
	}
	daemon := startDaemon(t, s.Fleet)
	provision(t, append(strings.Fields(plan.Command)[1:], "--config", s.ConfigFile(), "--yes")...).says(t, exitDone)

	if left := s.disksLeft("node-02"); !slices.Equal(left, []string{"/dev/vdd"}) || len(m.Boots()) != 2 || len(s.disksLeft("node-03")) != 3 {
		t.Errorf("%v are left, after the boots %+v", left, m.Boots())
	}
	if diff := cmp.Diff([]string{ceph + " zeroes verified", lvm + " zeroes verified"}, s.wipedBy("wipe")); diff != "" {
		t.Errorf("history (-want +got):\n%s", diff)
	}
	provision(t, "history", "--config", s.ConfigFile()).says(t, exitDone, ceph, lvm)
	provision(t, "cluster", "health", "--config", s.ConfigFile()).says(t, exitDone)
	daemon.stop()
}

func TestTalos114WipesLVMWithoutARebootPastASkippedCheckAndInMaintenanceMode(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, "v1.14.1")
	m := s.machine("node-02")
	const check = "upgrade: {checks: [{name: ceph, program: [\"false\"]}]}\n"
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", check+"talosconfig:")
	var plan api.WipePlan
	r := s.onNode("wipe", "node-02", "--disk", "vdc", "--dry-run", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil || len(plan.Refusals) != 1 || plan.Refusals[0].Code != "check-failed" {
		t.Fatalf("plan %s%s: %v", r.out, r.err, err)
	}
	provision(t, append(strings.Fields(plan.Command)[1:], "--config", s.ConfigFile(), "--yes")...).says(t, exitDone)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", check, "")
	if left := s.disksLeft("node-02"); len(left) != 2 || len(m.Boots()) != 1 {
		t.Errorf("%v are left, after the boots %+v", left, m.Boots())
	}
	s.toMaintenance("node-02").says(t, exitDone)
	s.onNode("wipe", "node-02", "--disk", "/dev/vda", "--yes").says(t, exitRefused, "no-data-disk")
	s.onNode("wipe", "node-02", "--disk", "/dev/vdd", "--yes").says(t, exitDone)
	if left := s.disksLeft("node-02"); !slices.Equal(left, []string{"/dev/vdb"}) {
		t.Errorf("%v are left", left)
	}
}

func TestARemovalWipesAllDataDisksAsItsPlanSays(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, "v1.13.9")
	serial := func(node, disk string) string { return s.machine(node).Device(disk).Serial }
	s.remove("node-02", "--wipe-data-disks", "--yes").says(t, exitRefused, "ceph-labels")
	s.remove("node-02", "--wipe-data-disks=zeroes", "--yes").says(t, exitRefused, "disk-busy", "--to-maintenance")
	s.remove("node-02", "--wipe-data-disks=shred", "--yes").says(t, exitUsage)
	s.toMaintenance("node-02", "--wipe-data-disks=zeroes").says(t, exitDone, serial("node-02", "/dev/vdd"))
	if left, wiped := s.disksLeft("node-02"), s.wipedBy("removal"); len(left) > 0 || len(wiped) != 3 || wiped[0] != serial("node-02", "/dev/vdb")+" zeroes verified" {
		t.Errorf("%v are left, and the history has %q", left, wiped)
	}

	s.onNode("wipe", "node-03", "--disk", "/dev/vdb", "--method", "zeroes", "--yes").says(t, exitDone)
	s.remove("node-03", "--wipe-data-disks", "--yes").says(t, exitDone)
	want := []string{serial("node-03", "/dev/vdb") + " fast verified", serial("node-03", "/dev/vdc") + " fast", serial("node-03", "/dev/vdd") + " fast verified"}
	if diff := cmp.Diff(want, s.wipedBy("removal")); diff != "" || slices.Contains(s.machine("node-03").LeftOn("/dev/vdc"), talosnode.PhysicalVolume) {
		t.Errorf("%v are left; history (-want +got):\n%s", s.disksLeft("node-03"), diff)
	}
}
