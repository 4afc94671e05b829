package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

func TestSelectorsAreEvaluatedOnTheDisksAndVolumesOfEachNode(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.13.4", Adjust: func(m *fleet.Machine) {
		m.AddDisk("/dev/vdb")
		_ = m.Disk.Update(func(d *talosnode.DiskState) { // a disk in memory does not fail
			d.Add(talosnode.Partition{Disk: "/dev/vdb", Label: "first", Filesystem: "xfs", Size: 1 << 30})
			d.Add(talosnode.Partition{Disk: "/dev/vdb", Label: "second", Filesystem: "xfs", Size: 1 << 30})
		})
	}})
	put(t, s.Fleet, "p.yaml", "machine: {disks: [{device: /dev/vdb, partitions: [{mountpoint: /var/mnt/data}]}]}")
	s.apply("--single-node").says(t, exitDone, "2 changed")

	move := func(label string) {
		put(t, s.Fleet, "p.yaml", "machine: {install: {diskSelector: {size: '< 50GB'}}}\n---\napiVersion: v1alpha1\nkind: ExistingVolumeConfig\nname: data\n"+
			"discovery: {volumeSelector: {match: 'volume.partition_label == \""+label+"\"'}}\n")
	}
	move("second")
	s.apply("--single-node").says(t, exitRefused, "config-breaking", "--allow-breaking volumes")
	move("first")
	if s.apply("--single-node").says(t, exitDone, "2 changed"); s.stores("ExistingVolumeConfig") != 2 {
		t.Errorf("%d nodes have the existing volume", s.stores("ExistingVolumeConfig"))
	}
	// The selector means the disk that Talos is on, so no reinstallation is pending.
	if diff := s.provision("config", "diff"); diff.status != exitDone || strings.Contains(diff.out, "reinstall") {
		t.Errorf("the diff exits with %d:\n%s", diff.status, diff.out)
	}
}
