package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// The cluster is one of `cluster init`, and gets the recipe of the manual.
func TestI16AMirroredSystemDiskIsInstalledAndReinstalledWithItsDisksNamed(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t: t, Fleet: startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, TalosVersion: "v1.14.1", MachineConfigs: true,
		TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
		Adjust: func(m *fleet.Machine) {
			m.Devices = []talosnode.Device{
				{Path: "/dev/sda", Size: 480e9, Transport: "sata", Serial: "LEFT"}, {Path: "/dev/sdb", Size: 480e9, Transport: "sata", Serial: "RIGHT"},
				{Path: "/dev/sdc", Size: 8e12, Transport: "sata", Serial: "DATA"},
			}
			if err := m.Disk.Update(func(d *talosnode.DiskState) {
				d.Add(talosnode.Partition{Disk: "/dev/sdc", Label: "ceph-data", Filesystem: "bluestore"})
			}); err != nil {
				t.Error(err)
			}
		},
	})}
	m := s.machine("node-01")
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	s.dropDefaults("machineConfig", "talosconfig")
	if err := os.RemoveAll(filepath.Join(folderOf(s.Fleet), "configs")); err != nil {
		t.Fatal(err)
	}
	s.provision("--until", "maintenance", "--yes").says(t, exitDone)
	s.provision("cluster", "init", "--control-planes", "node-01", "--install-disk", "/dev/sda").says(t, exitDone)
	s.provision("cluster", "init", "--install-disk", "/dev/disk/by-id/md-name-talos:boot").says(t, exitDone)
	recipe := patches.Recipe("mirror", patches.Documents)[0]
	put(t, s.Fleet, "configs/prod/"+recipe.Path, strings.Replace(recipe.Text, "disk.size < 600u * GB", `disk.serial != "RIGHT"`, 1))
	s.provision("--yes").says(t, exitRefused, "ceph-data", "provision wipe node-01 --cluster prod --disk DATA")

	put(t, s.Fleet, "configs/prod/"+recipe.Path, recipe.Text)
	named := []string{"all of /dev/sda, as part of the mirror (disk serial LEFT)", "all of /dev/sdb, as part of the mirror (disk serial RIGHT)"}
	s.provision("--yes").says(t, exitDone, append(named, "Ready")...)
	old := partitions(m)
	s.provision("remove", "node-01", "--dry-run").says(t, exitRefused, named...)
	s.provision("--reinstall", "node-01", "--accept-data-loss", "--yes").says(t, exitDone, append(named, "all of /dev/md127, with ", "Ready")...)
	now := partitions(m)
	if now["STATE"] == old["STATE"] || now["ceph-data"] != old["ceph-data"] ||
		!slices.ContainsFunc(m.Partitions(), func(p talosnode.Partition) bool { return p.Label == "STATE" && p.Disk == "/dev/md127" }) {
		t.Errorf("it had %v, and has %+v", old, m.Partitions())
	}
}
