package diskinfo

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI14OnlyADiskWithAKnownControllerInTheMachineIsLocal(t *testing.T) {
	t.Parallel()
	const subsystem = "/virtual/nvme-subsystem"
	for want, disks := range map[Attachment][]talos.Disk{
		Local: {
			{Transport: "sata"}, {Transport: "megaraid_sas"},
			{Transport: "nvme", BusPath: subsystem, Symlinks: []string{byPath + "pci-0000:41:00.0-nvme-1"}},
			{Transport: "nvme", BusPath: subsystem, Controller: "../../../pci0000:40/0000:41:00.0/nvme/nvme0"},
		},
		Remote: {
			{Transport: "fc"}, {BusPath: "/rbd/0"}, {Transport: "nvme", BusPath: "/virtual/nvme-fabrics/ctl"},
			{Transport: "nvme", BusPath: subsystem, Controller: "../../nvme-fabrics/ctl/nvme0"},
		},
		Unknown: {{}, {Transport: "usb"}, {Transport: "mmc"}, {Transport: "new_driver"}, {Transport: "nvme", BusPath: subsystem}},
	} {
		for _, d := range disks {
			if got, reason := Classify(d); got != want || (reason == "") != (want == Local) {
				t.Errorf("%+v is %s (%q), want %s", d, got, reason, want)
			}
		}
	}
}

func TestAUniqueNameFitsOnlyItsDisk(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(prefix string) string {
		return []string{"", prefix + "1", prefix + "2", prefix + "3,4"}[random.IntN(4)]
	}
	for range 500 {
		all := make([]talos.Disk, 3)
		for i := range all {
			all[i] = talos.Disk{DevPath: fmt.Sprint("/dev/d", i), Serial: draw("x"), WWID: draw("x"), BusPath: draw("/pci"), Symlinks: []string{draw(byPath)}}
		}
		name := UniqueName(all[0], all)
		if !HasName(all[0], name) || HasName(all[1], name) || HasName(all[2], name) || strings.Contains(name, ",") {
			t.Fatalf("%q is the name of the first of %+v", name, all)
		}
	}
}
