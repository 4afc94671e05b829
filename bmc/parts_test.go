package bmc

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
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

// eventPage returns a page of a log with the entries of these seconds.
func eventPage(more string, seconds ...int) string {
	entries := make([]string, 0, len(seconds))
	for _, n := range seconds {
		entries = append(entries, fmt.Sprintf(`{"Id":"%d","Created":"2026-01-02T03:04:%02dZ","Severity":"Critical","Message":"event %d"}`, n, n, n))
	}
	return `{"Members":[` + strings.Join(entries, ",") + `]` + more + `}`
}

func TestTheLastWordsAreTheProgressAndTheNewestEvents(t *testing.T) {
	t.Parallel()
	const logs, more = "/redfish/v1/Managers/1/LogServices", `,"Members@odata.count":50,"Members@odata.nextLink":"/redfish/v1/next"`
	all := []string{"boot progress: MemoryInitializationStarted, power On", "event log: 2026-01-02T03:04:49Z Critical event 49", "event log: 2026-01-02T03:04:50Z Critical event 50"}
	for name, tt := range map[string]struct {
		pages []string
		want  []string
	}{
		"the newest last":      {[]string{eventPage("", 49, 50)}, all},
		"the newest first":     {[]string{eventPage(more, 50, 49)}, all},
		"on the last page":     {[]string{eventPage(more, 1, 2), eventPage("", 49, 50)}, all},
		"the end out of reach": {[]string{eventPage(more, 1, 2), eventPage(more, 1, 2)}, all[:1]},
	} {
		s := newScript(t, one(`{"PowerState":"On","BootProgress":{"LastState":"MemoryInitializationStarted"},"Links":{"ManagedBy":["/redfish/v1/Managers/1"]}}`, map[string]string{
			"/redfish/v1/Managers/1": `{"LogServices":{"@odata.id":"` + logs + `"}}`,
			logs:                     `{"Members":["` + logs + `/Lclog","` + logs + `/Sel"]}`,
			logs + "/Sel":            `{"Entries":{"@odata.id":"` + logs + `/Sel/Entries"}}`,
			logs + "/Sel/Entries":    tt.pages[len(tt.pages)-1],
		}))
		s.on["GET "+logs+"/Sel/Entries"] = first(1, reply{status: http.StatusOK, body: tt.pages[0]})
		if diff := cmp.Diff(tt.want, dial(t, s.config(t)).LastWords(t.Context())); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
