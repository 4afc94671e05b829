package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAVolumeIsOnlyRefusedIfNoDiskCanMatchItsSelector(t *testing.T) {
	t.Parallel()

	disks := []talos.Disk{
		{DevPath: "/dev/nvme0n1", Transport: "nvme"}, {DevPath: "/dev/sda", Transport: "sata"},
		{DevPath: "/dev/sr0", Transport: "usb", ReadOnly: true},
	}

	for _, c := range []struct {
		match, more string
		isRefused   bool
	}{
		{match: `system_disk`},
		{match: `!system_disk`},
		{match: `disk.transport == "nvme" && !system_disk`, isRefused: true},
		{match: `disk.transport == "usb"`, isRefused: true},
		{match: `disk.sector_size == 4096u`},
		{match: `disk.dev_path == "/dev/md0"`, more: "---\napiVersion: v1alpha1\nkind: RAIDArrayConfig\nname: data\n"},
	} {
		config, err := machineconfig.Parse([]byte("version: v1alpha1\nmachine: {type: worker}\n---\napiVersion: v1alpha1\n" +
			"kind: UserVolumeConfig\nname: data\nprovisioning: {diskSelector: {match: '" + c.match + "'}}\n" + c.more))
		if err != nil {
			t.Fatal(err)
		}

		if err := config.CheckVolumeDisks(disks, disks[0]); (err != nil) != c.isRefused {
			t.Errorf("%s: %v", c.match, err)
		}
	}
}
