package install

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAMirrorKeepsTheIDThatRecordsStore(t *testing.T) {
	t.Parallel()
	disks := []talos.Disk{{DevPath: "/dev/sdb", Serial: "B"}, {DevPath: "/dev/sda", Serial: "A"}}
	mirror := talos.Disk{DevPath: "/dev/md127", Members: []string{"/dev/sdb", "/dev/sda"}}
	if got, want := diskID(mirror, disks), "a mirror of "+disks[1].ID()+" and "+disks[0].ID(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
