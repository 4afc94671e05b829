package bmc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

func withDrives(p redfishtest.Profile, drives ...properties) redfishtest.Profile {
	links := make([]properties, 0, len(drives))
	for i, d := range drives {
		path := fmt.Sprintf("/redfish/v1/Drives/%d", i)
		links, p.Extra = append(links, properties{"@odata.id": path}), append(p.Extra, redfishtest.Extra{Path: path, Document: d})
	}
	return p.Listing("Storage", properties{"Drives": links})
}

func TestThePartsOfAMachineAreReadInSpiteOfWrongTypes(t *testing.T) {
	t.Parallel()
	p := withDrives(redfishtest.HostLink(redfishtest.Supermicro()),
		properties{"Name": "Disk\x1b0", "CapacityBytes": 960e9, "Protocol": "NVMe", "MediaType": "SSD", "SerialNumber": "S1", "RotationSpeedRPM": "N/A"},
		properties{"Name": "an empty bay"})
	p = withSystem(withSystem(p, "BiosVersion", "2.1"), "MemorySummary", properties{"TotalSystemMemoryGiB": 256})
	p = withSystem(p, "AssetTag", 17).With(redfishtest.ResourceRoot, func(_ redfishtest.Hardware, d properties) { d["UpdateService"] = "/redfish/v1/U" })
	p.Extra = append(p.Extra,
		redfishtest.Extra{Path: "/redfish/v1/U", Document: properties{"FirmwareInventory": properties{"@odata.id": "/redfish/v1/F"}}},
		redfishtest.Extra{Path: "/redfish/v1/F", Document: properties{"Members": []string{"/redfish/v1/F/missing", "/redfish/v1/F/1"}}},
		redfishtest.Extra{Path: "/redfish/v1/F/1", Document: properties{"Name": "CPLD", "Version": "F2"}})
	s := service(t, redfishtest.Config{Profile: p, Model: "X13", MACs: []string{"0c:c4:7a:00:00:01"}})
	got, err := dial(t, configFor(t, s)).Hardware(t.Context())
	want := Parts{
		Model: "Supermicro X13", Health: "OK", MemoryGiB: 256, Firmware: []Firmware{{"BIOS", "2.1"}, {"BMC", "1.0.0"}, {"CPLD", "F2"}},
		Disks: []Drive{{Name: "Disk 0", Size: 960e9, Type: "NVMe SSD", Serial: "S1"}}, Cards: []Port{{Name: "1", MAC: "0c:c4:7a:00:00:01"}},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestTheReadingOfPartsHasALimit(t *testing.T) {
	t.Parallel()
	s := service(t, redfishtest.Config{Profile: withDrives(redfishtest.Generic(), slices.Repeat([]properties{{"SerialNumber": "S1"}}, maxParts+20)...)})
	got, err := dial(t, configFor(t, s)).Hardware(t.Context())
	if err != nil || !got.Partial || len(got.Disks) < maxParts-5 || len(got.Disks) > maxParts {
		t.Errorf("%d disks, partial %t: %v", len(got.Disks), got.Partial, err)
	}
}
