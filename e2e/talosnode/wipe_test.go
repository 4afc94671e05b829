package talosnode_test

import (
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func TestAWipeIsRefusedForHoldersAndMountsButNotForAnOpenFile(t *testing.T) {
	t.Parallel()
	for version, removal := range map[string]codes.Code{"v1.13.9": codes.Unimplemented, "v1.14.1": codes.OK} {
		pki := newPKI(t)
		disk := configuredDisk(pki.config(t, controlPlane))
		_ = disk.Update(func(d *talosnode.DiskState) {
			d.Version = version
			d.Add(talosnode.Partition{Disk: "/dev/vdb", Filesystem: talosnode.PhysicalVolume, LogicalVolume: "vg/lv"})
			d.Add(talosnode.Partition{Disk: "/dev/vdc", Filesystem: "xfs"})
			d.Users = []talosnode.DiskUser{{Device: "/dev/vdc1", MountPoint: "/data"}, {Device: "/dev/vdd"}}
		})
		devices := []talosnode.Device{{Path: disk.State().Device}, {Path: "/dev/vdb"}, {Path: "/dev/vdc"}, {Path: "/dev/vdd"}, {Path: "/dev/sr0", CDROM: true}}
		admin := pki.admin(t, booted(t, talosnode.Config{Disk: disk, FromDisk: true, UUID: "w", Devices: devices}))
		for device, want := range map[string]codes.Code{
			"vdb": codes.FailedPrecondition, "vdb1": codes.FailedPrecondition, "vdc": codes.FailedPrecondition, "sr0": codes.FailedPrecondition,
			"vdd": codes.OK, "vde": codes.NotFound,
		} {
			err := admin.BlockDeviceWipe(t.Context(), &storage.BlockDeviceWipeRequest{Devices: []*storage.BlockDeviceWipeDescriptor{{Device: device}}})
			if status.Code(err) != want {
				t.Errorf("%s, %s: got %v, want %s", version, device, err, want)
			}
		}
		if err := admin.VolumeGroupRemove(t.Context(), &machine.LVMServiceVolumeGroupRemoveRequest{VolumeGroup: "vg"}); status.Code(err) != removal {
			t.Errorf("%s: removing the group: got %v, want %s", version, err, removal)
		}
	}
}
