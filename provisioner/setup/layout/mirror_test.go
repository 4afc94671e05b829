package layout

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAMirrorIsInheritedAndIsNoLostDisk(t *testing.T) {
	t.Parallel()
	const link = "/dev/disk/by-id/md-name-talos:boot"
	n := &Node{Node: inventory.Node{Install: true}, Hardware: &store.Hardware{Disks: []store.Disk{{Path: "/dev/sda"}, {Path: "/dev/sdb"}}}}
	sibling := &Node{Node: inventory.Node{InstallDisk: link, InstallDiskModel: "of the time before the mirror"}}
	if err := (Completion{}).takeDisk(n, []*Node{sibling}, 2); err != nil || n.InstallDisk != link || n.LostDisk() {
		t.Errorf("it has the disk %q, lost %v: %v", n.InstallDisk, n.LostDisk(), err)
	}
	if n.InstallDisk = "/dev/disk/by-id/ata-gone"; !n.LostDisk() {
		t.Error("a plain disk is not missed")
	}
}
