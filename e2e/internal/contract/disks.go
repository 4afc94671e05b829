package contract

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/talos"
)

// The sizes by which CheckUsedDisks finds an empty multipath NVMe namespace, an empty USB disk, and both members of another
// system's mirror.
const (
	NVMeSize   = 48 << 20
	USBSize    = 40 << 20
	MemberSize = 56 << 20
)

type diskFacts struct {
	Transport, Bus                           string
	HasSerial, HasSlotLink, HasPCIController bool
	Formats                                  []string
	Holder                                   talos.HolderKind
	Members                                  int
}

// CheckUsedDisks compares what a node reports about these disks. Only a configured node tells the controller of a namespace.
func CheckUsedDisks(t *testing.T, usage []talos.DiskUsage, configured bool) {
	t.Helper()
	member := diskFacts{Transport: "virtio", HasSerial: true, Formats: []string{"linux_raid_member"}, Holder: talos.RAIDArray, Members: 2}
	want := map[uint64][]diskFacts{
		NVMeSize:   {{Transport: "nvme", Bus: "/virtual/nvme-subsystem", HasSerial: true, HasSlotLink: true, HasPCIController: configured}},
		USBSize:    {{Transport: "usb", Bus: "/usb", HasSlotLink: true}},
		MemberSize: {member, member},
	}
	got := map[uint64][]diskFacts{}
	for _, u := range usage {
		if size := u.Disk.Size; want[size] != nil {
			got[size] = append(got[size], factsOf(u.Disk))
		}
		if talos.IsArray(u.Disk.DevPath) {
			t.Errorf("the array is listed as a physical disk: %+v", u.Disk)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the disks by size (-want +got):\n%s\n%+v", diff, usage)
	}
}

var tellingBus = regexp.MustCompile(`^/virtual.*|/usb`)

func factsOf(d talos.Disk) diskFacts {
	facts := diskFacts{Transport: d.Transport, Bus: tellingBus.FindString(d.BusPath), HasSerial: d.Serial != "", HasPCIController: strings.Contains(d.Controller, "/pci")}
	if facts.Bus != "" {
		facts.HasSlotLink = strings.Contains(strings.Join(d.Symlinks, " "), "/by-path/pci-")
	}
	for _, s := range d.Signatures {
		facts.Formats = append(facts.Formats, s.Format)
	}
	for _, h := range d.Holders {
		facts.Holder, facts.Members = h.Kind, len(h.Disks)
	}
	return facts
}
