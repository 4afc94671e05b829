package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

func TestValidationWarnsOfAKernelNameForADataDisk(t *testing.T) {
	t.Parallel()

	for device, want := range map[string]int{"/dev/nvme1n1": 3, "/dev/sdb": 3, "/dev/disk/by-id/nvme-eui.0025": 0} {
		patch := "machine: {disks: [{device: " + device + ", partitions: [{mountpoint: /var/mnt/data}]}]}\n"

		found := initialized(t, "v1.13.9", "v1.13", "installDisk: /dev/vda\n", inAll(patch)).Check(t)
		if got := configtest.Having(found, inventory.RuleConfigDisk, inventory.Warning, device); got != want {
			t.Errorf("%s gets %d warnings, want %d: %s", device, got, want, found)
		}
	}
}
