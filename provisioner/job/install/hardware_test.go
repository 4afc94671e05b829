package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestHardwareHasPhysicalDevicesAndKeepsWhatCannotBeRead(t *testing.T) {
	t.Parallel()
	o := talos.Observation{
		Disks: []talos.Disk{
			{DevPath: "/dev/loop0", Virtual: true},
			{DevPath: "/dev/sda", Symlinks: []string{"/dev/disk/by-diskseq/1", "/dev/disk/by-id/lvm-pv-uuid-a", "/dev/disk/by-id/wwn-1"}},
			{DevPath: "/dev/sdb", Symlinks: []string{"/dev/disk/by-id/wwn-2", "/dev/disk/by-path/pci-1"}},
			{DevPath: "/dev/sdc", Symlinks: []string{"/dev/disk/by-id/wwn-2"}},
			{DevPath: "/dev/sr0", CDROM: true},
		},
		Links: []talos.Link{{Name: "bond0"}, {Name: "eno1", Physical: true, Carrier: true}},
	}
	want := &store.Hardware{
		Disks: []store.Disk{
			{Path: "/dev/sda", StablePath: "/dev/disk/by-id/wwn-1"}, {Path: "/dev/sdb", StablePath: "/dev/disk/by-path/pci-1"},
			{Path: "/dev/sdc"}, {Path: "/dev/sr0", ReadOnly: true},
		},
		Cards: []store.Card{{Name: "eno1", Carrier: true}},
	}
	for i := range want.Disks {
		want.Disks[i].Attachment = "unknown"
	}
	for name, got := range map[string]*store.Hardware{
		"new":      hardwareOf(o, nil, false),
		"changed":  hardwareOf(o, &store.Hardware{Disks: []store.Disk{{Path: "/dev/vda"}}}, false),
		"no disks": hardwareOf(talos.Observation{Links: o.Links}, want, false),
		"no links": hardwareOf(talos.Observation{Disks: o.Disks}, want, false),
		"nothing":  hardwareOf(talos.Observation{}, want, false),
	} {
		if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(store.Hardware{}, "Seen")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
