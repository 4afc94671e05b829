package machineconfig

import (
	"regexp"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
)

// kernelDiskName matches the names that Linux gives in the order in which it finds the disks.
var kernelDiskName = regexp.MustCompile(`^/dev/(sd[a-z]+|nvme\d+n\d+)$`)

// checkDataDiskNames warns of a name that may be another disk's in the next boot, which then stops (siderolabs/talos#11288).
func (k *checker) checkDataDiskNames() {
	for _, disk := range k.Of().Facts.late.dataDisks {
		if kernelDiskName.MatchString(disk) {
			hint := "use the disk's path in /dev/disk/by-id, which " + advice.Talosctl("get", "disks", "-o", "yaml").For(advice.Subject{Host: k.node.IP}) + " lists"
			k.warn(inventory.RuleConfigDisk, hint, "mounts %s in machine.disks, and Linux may give that name to another disk in any boot", disk)
		}
	}
}
