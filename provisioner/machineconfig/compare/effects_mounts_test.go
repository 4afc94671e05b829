package compare_test

import (
	"slices"
	"strings"
	"testing"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

func TestAVolumeOnlyBreaksIfItsMountPathIsLostOrGetsAnotherDevice(t *testing.T) {
	t.Parallel()
	hw := canonical.Hardware{
		Disks: []*blockpb.DiskSpec{{DevPath: "/dev/sda"}, {DevPath: "/dev/sdb"}, {DevPath: "/dev/sdc", Serial: "C"}},
		Volumes: []*blockpb.DiscoveredVolumeSpec{
			{DevPath: "/dev/sda1", ParentDevPath: "/dev/sda", PartitionIndex: 1, Name: "xfs", Uuid: "a"},
			{DevPath: "/dev/sdb1", ParentDevPath: "/dev/sdb", PartitionIndex: 1, Name: "xfs", Uuid: "b", PartitionLabel: "u-data"},
			{DevPath: "/dev/sdc", Name: "xfs", Uuid: "c"},
		},
	}
	existing := func(name, uuid string) string {
		return "ExistingVolumeConfig name: " + name + `, discovery: {volumeSelector: {match: 'volume.uuid == "` + uuid + `"'}}`
	}
	const (
		first, second = "{device: /dev/sda, partitions: [{mountpoint: /var/mnt/data}]}", "{device: /dev/sdb, partitions: [{mountpoint: /var/b}]}"
		disks         = "machine: disks: [" + first + "]"
		user          = "UserVolumeConfig name: data, provisioning: {maxSize: 1GiB}"
		whole         = "UserVolumeConfig name: data, volumeType: disk, provisioning: {diskSelector: {match: "
	)
	for _, tt := range []struct {
		before, after        string
		blind, breaks, stage bool
	}{
		{before: disks, after: existing("data", "a"), blind: true, stage: true},
		{before: "machine: disks: [" + first + ", " + second + "]", after: "machine: disks: [" + second + "] + " + existing("data", "a"), blind: true, stage: true},
		{before: "machine: disks: [" + first + ", " + second + "]", after: existing("data", "a"), blind: true, breaks: true, stage: true},
		{before: disks, after: existing("data", "b"), blind: true, breaks: true, stage: true},
		{before: disks, after: existing("data", "gone"), blind: true, breaks: true, stage: true},
		{before: disks, after: existing("other", "a"), blind: true, breaks: true},
		{before: user, after: existing("data", "b"), blind: true, stage: true},
		{before: existing("data", "b"), after: user, blind: true, stage: true},
		{before: user, after: existing("data", "a"), blind: true, breaks: true, stage: true},
		{before: user + ", " + luks, after: existing("data", "b"), blind: true, breaks: true, stage: true},
		{before: existing("data", "a"), after: existing("data", "b"), breaks: true, stage: true},
		{before: existing("data", "gone"), after: existing("data", "b"), stage: true},
		{before: whole + `'disk.serial == "C"'}}`, after: whole + `'disk.dev_path == "/dev/sdc"'}}`, blind: true},
		{before: whole + `'disk.serial == "C"'}}`, after: whole + `'disk.dev_path == "/dev/sda"'}}`, blind: true, breaks: true},
	} {
		running, wanted := written(t, tt.before), written(t, tt.after)
		if d := configtest.Compare(t, running, wanted); slices.Contains(d.Breaks(), "volumes") != tt.blind || !d.NeedsHardware() {
			t.Errorf("%q to %q without hardware: %s", tt.before, tt.after, effectsOf(d))
		}
		d := configtest.Compare(t, running.RunningWith(hw), wanted)
		// Half of the change would mount the partition twice, or not at all.
		whollyStaged := d.NeedsReboot() && d.Live.Data() == nil && !strings.Contains(effectsOf(d), "now")
		if slices.Contains(d.Breaks(), "volumes") != tt.breaks || whollyStaged != tt.stage {
			t.Errorf("%q to %q: %s (%s)", tt.before, tt.after, effectsOf(d), configtest.KeysOf(d))
		}
	}
}
