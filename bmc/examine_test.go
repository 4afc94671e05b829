package bmc

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
)

var reportingProfiles = []redfishtest.Profile{
	redfishtest.Generic(), redfishtest.Dell(), redfishtest.HPE(), redfishtest.Lenovo(), redfishtest.Supermicro(),
}

// startInPOST returns a machine that stays in its self-test.
func startInPOST(t *testing.T, p redfishtest.Profile) (*redfishtest.Service, *Client) {
	t.Helper()

	s := service(t, redfishtest.Config{Profile: p, POST: time.Hour})
	c := dial(t, configFor(t, s))
	if err := c.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}

	return s, c
}

func examineOrFail(t *testing.T, c *Client, q bmcreport.Query) bmcreport.Reading {
	t.Helper()

	r, err := c.Examine(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}

	return r
}

func listMessages(log []bmcreport.Entry) (messages []string) {
	for _, e := range log {
		messages = append(messages, e.Message)
	}

	return messages
}

func TestEveryVendorShowsAPOSTThatHasStoppedAtADIMM(t *testing.T) {
	t.Parallel()

	for _, p := range reportingProfiles {
		s, c := startInPOST(t, p)
		s.LogEvent(30*24*time.Hour, "Critical", "an old fault")
		s.SetTrouble(redfishtest.Trouble{DIMM: "DIMM A1", Halts: true})
		s.LogEvent(0, "OK", "a link is up")

		r := examineOrFail(t, c, bmcreport.AskWhyDown(time.Now().Add(-time.Hour)))

		stage := bmcreport.InPOST
		if p.Name == "dell" || p.Name == "lenovo" {
			stage = bmcreport.Halted
		}
		if r.Stage != stage || r.Update != "" || len(r.Known) != 4 {
			t.Errorf("%s: %+v", p.Name, r)
		}

		if len(r.Faults) != 1 || !strings.Contains(r.Faults[0].String(), "DIMM A1") {
			t.Errorf("%s has the faults %v", p.Name, r.Faults)
		}

		want := []string{"Uncorrectable memory error on DIMM A1.", "a link is up"}
		if diff := cmp.Diff(want, listMessages(r.Log)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", p.Name, diff)
		}
	}
}

func TestI10AHealthyMachineCostsNoRequestAfterItsIdentification(t *testing.T) {
	t.Parallel()

	for _, p := range reportingProfiles {
		s := service(t, redfishtest.Config{Profile: p})
		c := dial(t, configFor(t, s))
		if _, err := c.Identify(t.Context()); err != nil {
			t.Fatal(err)
		}

		before := len(s.Requests())
		r := examineOrFail(t, c, bmcreport.Ask(bmcreport.TopicFaults))

		if sent := len(s.Requests()) - before; sent != 0 || !r.Knows(bmcreport.TopicFaults) || r.Faults != nil {
			t.Errorf("%s: %+v after %d requests", p.Name, r, sent)
		}
	}
}

func TestI14WhatABMCDoesNotShowIsUnknown(t *testing.T) {
	t.Parallel()

	c := dial(t, newScript(t, one(`{"PowerState":"On"}`, nil)).config(t))
	q := bmcreport.AskWhyDown(time.Now())
	q.Topics = append(q.Topics, bmcreport.TopicBootOrder, bmcreport.TopicSettings)

	if diff := cmp.Diff(bmcreport.Reading{Power: "On"}, examineOrFail(t, c, q)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// dialShape serves a system with some properties, and documents below /redfish/v1.
func dialShape(t *testing.T, properties string, documents map[string]string) *Client {
	t.Helper()

	all := map[string]string{}
	for path, document := range documents {
		all["/redfish/v1"+path] = strings.ReplaceAll(document, `"~`, `"/redfish/v1`)
	}

	system := `{"PowerState":"On",` + strings.ReplaceAll(properties, `"~`, `"/redfish/v1`) + `}`

	return dial(t, newScript(t, one(system, all)).config(t))
}

const (
	warningSystem = `"Status":{"Health":"Warning"},"Links":{"Chassis":["~/Chassis/1"]},`
	warned        = `"Status":{"State":"Enabled","Health":"Warning"}`
)

// faultShapes have the forms of public dumps, with values of our own.
var faultShapes = map[string]struct {
	system    string
	documents map[string]string
	want      bmcreport.Fault
}{
	"a dead drive without a name": {
		warningSystem + `"Storage":"~/S"`,
		map[string]string{
			"/S":   `{"Members":["~/S/1"]}`,
			"/S/1": `{"Id":"1","Status":{"Health":"OK","HealthRollup":"Critical"},"Drives":["~/D/3"]}`,
			"/D/3": `{"Name":"","Status":{"State":"UnavailableOffline","Health":"Critical"},` +
				`"PhysicalLocation":{"PartLocation":{"ServiceLabel":"Slot=2:Port=Unknown:Box=Unknown:Bay=Unknown","LocationOrdinalValue":4}}}`,
		},
		bmcreport.Fault{Severity: "Critical", Part: "drive Slot=2, bay 4", Text: "UnavailableOffline"},
	},
	"a drive that predicts its failure": {
		warningSystem + `"Storage":"~/S"`,
		map[string]string{
			"/S":   `{"Members":["~/S/1"]}`,
			"/S/1": `{"Id":"1",` + warned + `,"Drives":["~/D/1"]}`,
			"/D/1": `{"Name":"Secondary Storage Device","FailurePredicted":true,` + warned + `,"PhysicalLocation":{"PartLocation":{"ServiceLabel":"Box 1:Bay 3"}}}`,
		},
		bmcreport.Fault{Severity: "Warning", Part: "drive Box 1:Bay 3", Text: "it predicts its failure"},
	},
	"a drive in SimpleStorage": {
		warningSystem + `"SimpleStorage":"~/S"`,
		map[string]string{
			"/S":   `{"Members":["~/S/1"]}`,
			"/S/1": `{"Id":"1","Devices":[{"Name":"SATA Bay 2",` + warned + `},{"Name":"SATA Bay 3","Status":{"State":"Absent"}}]}`,
		},
		bmcreport.Fault{Severity: "Warning", Part: "drive SATA Bay 2"},
	},
	"a drive in SmartStorage": {
		warningSystem + `"Oem":{"Hpe":{"Links":{"SmartStorage":"~/S"}}}`,
		map[string]string{
			"/S": `{"Links":{"ArrayControllers":"~/C"}}`, "/C": `{"Members":["~/C/0"]}`, "/C/0": `{"Id":"0","Links":{"PhysicalDrives":"~/D"}}`,
			"/D": `{"Members":["~/D/0"]}`, "/D/0": `{"Id":"0","Location":"1I:1:2","CapacityMiB":1024,` + warned + `}`,
		},
		bmcreport.Fault{Severity: "Warning", Part: "drive 1I:1:2"},
	},
	"a power supply beside an empty bay": {
		warningSystem + `"Id":"1"`,
		map[string]string{
			"/Chassis/1": `{"Power":"~/P"}`,
			"/P":         `{"PowerSupplies":[{"Status":{"State":"Absent","Health":"Warning"}},{"Oem":{"Hpe":{"BayNumber":2}},` + warned + `}]}`,
		},
		bmcreport.Fault{Severity: "Warning", Part: "power supply bay 2"},
	},
	"a leak": {
		warningSystem + `"Id":"1"`,
		map[string]string{
			"/Chassis/1": `{"ThermalSubsystem":"~/T"}`, "/T": `{"LeakDetection":"~/L"}`, "/L": `{"LeakDetectors":"~/D"}`,
			"/D": `{"Members":["~/D/1"]}`, "/D/1": `{"Id":"1","Name":"ColdPlate","Status":{"State":"Degraded","Health":"Critical"}}`,
		},
		bmcreport.Fault{Severity: "Critical", Part: "leak detector ColdPlate", Text: "Degraded"},
	},
	"an open cover": {
		warningSystem + `"Id":"1"`,
		map[string]string{"/Chassis/1": `{"PhysicalSecurity":{"IntrusionSensor":"HardwareIntrusion"}}`},
		bmcreport.Fault{Severity: "Warning", Text: "the cover of the chassis is or was open"},
	},
	"a condition": {
		`"Status":{"Health":"Warning","Conditions":[{"Severity":"Warning","Message":"A regulator differs."}]}`, nil,
		bmcreport.Fault{Severity: "Warning", Text: "A regulator differs."},
	},
	"a rollup of Dell": {
		warningSystem + `"Oem":{"Dell":{"DellSystem":{"BatteryRollupStatus":"Error","SELRollupStatus":"Error","FanRollupStatus":"Unknown"}}}`, nil,
		bmcreport.Fault{Severity: "Critical", Part: "the subsystem Battery"},
	},
	"a rollup of HPE": {
		warningSystem + `"Oem":{"Hpe":{"AggregateHealthStatus":{"SmartStorageBattery":{` + warned + `},"Network":{` + warned + `}}}}`, nil,
		bmcreport.Fault{Severity: "Warning", Part: "the subsystem SmartStorageBattery"},
	},
}

func TestAFaultNamesItsPartAndItsPlace(t *testing.T) {
	t.Parallel()

	for name, shape := range faultShapes {
		c := dialShape(t, shape.system, shape.documents)
		r := examineOrFail(t, c, bmcreport.Ask(bmcreport.TopicFaults))

		parts, err := c.Hardware(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		want := []bmcreport.Fault{shape.want}
		if diff := cmp.Diff(want, r.Faults) + cmp.Diff(want, parts.Faults); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}

		if isDrive := strings.Contains(name, "drive"); isDrive != (len(parts.Disks) == 1) {
			t.Errorf("%s has the drives %+v", name, parts.Disks)
		}
	}
}

func TestOnlyTheListOfPartsLooksBelowASystemThatIsOK(t *testing.T) {
	t.Parallel()

	shape := faultShapes["a leak"]
	c := dialShape(t, strings.Replace(shape.system, "Warning", "OK", 1), shape.documents)

	r := examineOrFail(t, c, bmcreport.Ask(bmcreport.TopicFaults))
	parts, err := c.Hardware(t.Context())

	if err != nil || r.Faults != nil || !slices.Equal(parts.Faults, []bmcreport.Fault{shape.want}) {
		t.Errorf("the reading has %v, and the parts have %v: %v", r.Faults, parts.Faults, err)
	}
}

func TestASystemThatIsNotOKAlwaysHasAFault(t *testing.T) {
	t.Parallel()

	r := examineOrFail(t, dialShape(t, `"Status":{"Health":"Critical"}`, nil), bmcreport.Ask(bmcreport.TopicFaults))
	if len(r.Faults) != 1 || r.Faults[0].Severity != bmcreport.Critical {
		t.Errorf("%+v", r)
	}
}

func TestTheBootOrderBeginsWithItsFirstEnabledEntry(t *testing.T) {
	t.Parallel()

	const standard = `"Boot":{"BootOrder":["B2","B1","B3"],"BootOptions":"~/O"}`

	documents := map[string]string{
		"/O":   `{"Members":["~/O/3","~/O/1","~/O/2"]}`,
		"/O/1": `{"BootOptionReference":"B1","DisplayName":"Ubuntu"}`,
		"/O/2": `{"BootOptionReference":"B2","DisplayName":"USB","BootOptionEnabled":false}`,
		"/O/3": `{"BootOptionReference":"B3","DisplayName":"Talos Linux UKI"}`,
		"/F":   `{"FixedBootOrder":["UEFI Hard Disk","UEFI Network"]}`,
	}

	for system, want := range map[string]string{
		standard: "Ubuntu",
		standard + `,"Oem":{"Supermicro":{"FixedBootOrder":"~/F"}}`: "UEFI Hard Disk",
	} {
		if r := examineOrFail(t, dialShape(t, system, documents), bmcreport.Ask(bmcreport.TopicBootOrder)); r.FirstBoot != want {
			t.Errorf("want %q: %+v", want, r)
		}
	}
}

func TestI9PendingSettingsAreNamedWithoutTheirValues(t *testing.T) {
	t.Parallel()

	for pending, want := range map[string][]string{
		`{}`: nil,
		`{"Turbo":"On","Cores":8,"Password":null}`: nil,
		`{"Turbo":"On","Cores":4,"Hash":"secret"}`: {"Cores", "Hash"},
	} {
		c := dialShape(t, `"Bios":"~/B"`, map[string]string{
			"/B":   `{"Attributes":{"Turbo":"On","Cores":8,"Password":"","Hash":""},"@Redfish.Settings":{"SettingsObject":"~/B/S"}}`,
			"/B/S": `{"Attributes":` + pending + `}`,
		})

		r := examineOrFail(t, c, bmcreport.Ask(bmcreport.TopicSettings))
		if diff := cmp.Diff(bmcreport.Reading{Known: []bmcreport.Topic{bmcreport.TopicSettings}, Power: "On", PendingSettings: want}, r); diff != "" {
			t.Errorf("%s (-want +got):\n%s", pending, diff)
		}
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

func TestTheEndOfTheLogIsFoundInAnyOrderAndOnAnyPage(t *testing.T) {
	t.Parallel()

	const logs, more = "/redfish/v1/Managers/1/LogServices", `,"Members@odata.count":50,"Members@odata.nextLink":"/redfish/v1/next"`

	newest := []string{"event 50", "event 49"}

	for name, tt := range map[string]struct{ pages, want []string }{
		"the newest last":      {[]string{eventPage("", 49, 50)}, newest},
		"the newest first":     {[]string{eventPage(more, 50, 49)}, newest},
		"on the last page":     {[]string{eventPage(more, 1, 2), eventPage("", 49, 50)}, newest},
		"the end out of reach": {[]string{eventPage(more, 1, 2), eventPage(more, 1, 2)}, nil},
	} {
		s := newScript(t, one(`{"PowerState":"On","Links":{"ManagedBy":["/redfish/v1/Managers/1"]}}`, map[string]string{
			"/redfish/v1/Managers/1": `{"DateTime":"2026-01-02T04:05:00+01:00","LogServices":{"@odata.id":"` + logs + `"}}`,
			logs:                     `{"Members":["` + logs + `/Lclog","` + logs + `/Sel"]}`,
			logs + "/Sel":            `{"Entries":{"@odata.id":"` + logs + `/Sel/Entries"}}`,
			logs + "/Sel/Entries":    tt.pages[len(tt.pages)-1],
		}))
		s.on["GET "+logs+"/Sel/Entries"] = first(1, reply{status: http.StatusOK, body: tt.pages[0]})

		r := examineOrFail(t, dial(t, s.config(t)), bmcreport.AskWhyDown(time.Now().Add(-time.Hour)))
		if !slices.Equal(tt.want, listMessages(r.Log)) || r.Knows(bmcreport.TopicLog) != (tt.want != nil) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestEventsAreChosenByTheirAgeOnTheClockOfTheBMC(t *testing.T) {
	t.Parallel()

	bmcNow := time.Date(2022, 6, 1, 12, 0, 0, 0, time.UTC)
	entries := []bmcreport.Entry{
		{Time: bmcNow.AddDate(3, 0, 0), Severity: "Critical", Message: "before the clock was set back"},
		{Time: bmcNow.Add(-2 * time.Hour), Severity: "Critical", Message: "in an earlier boot"},
		{Time: time.Unix(30, 0), Severity: "Critical", Message: "undated and old"},
		{Time: bmcNow.Add(-5 * time.Minute), Severity: "OK", Message: "link up"},
		{Severity: "Warning", Message: "undated and new"},
		{Time: bmcNow.Add(-4 * time.Minute), Severity: "Critical", Message: "DIMM"},
		{Time: bmcNow.Add(-3 * time.Minute), Severity: "OK", Message: "link up"},
	}

	want := []bmcreport.Entry{
		{Time: time.Now().Add(-4 * time.Minute), Severity: "Critical", Message: "DIMM"},
		{Severity: "Warning", Message: "undated and new"},
		{Time: time.Now().Add(-3 * time.Minute), Severity: "OK", Message: "link up"},
	}
	if diff := cmp.Diff(want, selectEvents(entries, bmcNow, time.Now().Add(-time.Hour)), cmpopts.EquateApproxTime(50*time.Second)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestACodeInPlaceOfAMessageGetsItsSensor(t *testing.T) {
	t.Parallel()

	c := dialShape(t, `"Id":"1"`, nil)

	for message, want := range map[string]string{
		"0x07FFFF": "Processor sensor, Assert: code 0x07FFFF",
		"Event_Data_1 : 0, Event_Type : IERR, Record_ID : 1": "Processor sensor, Assert: IERR",
	} {
		entry := c.parseEvent(json.RawMessage(`{"SensorType":"Processor","EntryCode":"Assert","Message":"` + message + `"}`))
		if entry.Message != want {
			t.Errorf("%s became %q", message, entry.Message)
		}
	}
}

func TestTheLastWordsSayThatALogWasNotRead(t *testing.T) {
	t.Parallel()

	if words := dialShape(t, `"Id":"1"`, nil).LastWords(t.Context()); len(words) != 1 {
		t.Errorf("%q", words)
	}
}

func TestIPMIShowsItsEventLogAndNothingElse(t *testing.T) {
	t.Parallel()

	uncorrectable := []byte{0x0c, 0x01, 0x6f, 0x01, 0xff, 0xff}
	present := []byte{0x07, 0x02, 0x6f, 0x07, 0xff, 0xff}
	s := simulate(t, func(_ *simulated, c *ipmisim.Config) { c.Events = [][]byte{uncorrectable, present} })

	r := examineOrFail(t, dialIPMI(t, new(Pool), s.config()), bmcreport.AskWhyDown(time.Now().Add(-time.Hour)))

	isCritical := len(r.Log) == 2 && r.Log[0].Severity == bmcreport.Critical && strings.Contains(r.Log[0].Message, "Memory")
	if !isCritical || !r.IsOff() || !slices.Equal(r.Known, []bmcreport.Topic{bmcreport.TopicLog}) {
		t.Errorf("%+v", r)
	}
}
