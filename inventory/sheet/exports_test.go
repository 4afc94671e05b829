package sheet

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// summary returns the fields of each machine as one line.
func summary(t Table) []string {
	lines := make([]string, 0, len(t.Rows))
	for _, r := range t.Rows {
		var fields []string
		for _, field := range slices.Sorted(maps.Keys(r.Values)) {
			fields = append(fields, field+"="+r.Values[field])
		}
		lines = append(lines, strings.Join(append(fields, r.MACs...), " "))
	}
	return lines
}

func expect(t *testing.T, o Options, text string, want ...string) Table {
	t.Helper()
	table, err := o.Read([]byte(text))
	if diff := cmp.Diff(want, summary(table)); diff != "" || err != nil {
		t.Errorf("%q: error %v, machines (-want +got):\n%s", text, err, diff)
	}
	return table
}

func TestTheClearerHeadingGetsAField(t *testing.T) {
	t.Parallel()
	for headings, want := range map[string]string{
		"Management IP,iLO IP":       "bmc.address=b ip=a",
		"iLO IP,Management IP":       "bmc.address=a ip=b",
		"Mgmt IP,iDRAC":              "bmc.address=b ip=a",
		"Management IP,IP":           "bmc.address=a ip=b",
		"IP (iLO 5),IP-Adresse":      "bmc.address=a ip=b",
		"iLO,iLO/iDRAC IP Address":   "bmc.address=b",
		"Server,Hostname":            "name=b",
		"IP Address,IPv4 Address":    "ip=b",
		"Chassis Serial,Service Tag": "serial=b",
		"Role,K8s Role":              "labels.role=b",
		"Site,labels.zone":           "labels.site=a labels.zone=b",
		"NIC2 MAC,NIC1 MAC":          "mac=b a",
		"PXE MAC,MAC":                "mac=a b",
		"MAC,MAC":                    "mac=a",
		"iLO MAC,MAC Address":        "mac=b",
	} {
		expect(t, Options{}, headings+"\na,b\n", want)
	}
}

func TestEquallyClearColumnsShareAFieldUnlessTheyDisagree(t *testing.T) {
	t.Parallel()
	expect(t, Options{}, "iLO IP,iDRAC IP\na,\n,b\n", "bmc.address=a", "bmc.address=b")
	table := expect(t, Options{}, "Serial,Service Tag\na,b\n", "serial=a")
	if !cmp.Equal(table.Rivals, []Column{{"Service Tag", "serial"}}) || len(table.Ignored) > 0 {
		t.Errorf("rivals %v, ignored %v", table.Rivals, table.Ignored)
	}
}

func TestValuesAreReadAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	for _, tt := range [][3]string{
		{"OOB IP", "10.99.0.11/24", "bmc.address=10.99.0.11"},
		{"OOB IP", "2001:db8::11/64", "bmc.address=2001:db8::11"},
		{"BMC", "https://10.99.0.11:8443", "bmc.address=https://10.99.0.11:8443"},
		{"Name", "Silo-1.north.example.net", "name=silo-1"},
		{"Host", "10.40.0.11", "name=10.40.0.11"},
		{"IP", "DHCP", ""},
		{"Prefix", "10.40.0.0/24", "netmask=24"},
		{"Mask", "/24", "netmask=24"},
		{"VLAN", "1234.0", "vlan=1234"},
		{"VLAN", "1,000", "vlan=1000"},
		{"VLAN", "VLAN 40", "vlan=40"},
		{"VLAN", "storage (40)", "vlan=40"},
		{"VLAN", "12.5", "vlan=12.5"},
		{"VLAN", "untagged", ""},
		{"Role", "Control Plane", "labels.role=controlplane"},
		{"Role", "k8s-master", "labels.role=controlplane"},
		{"Role", "Worker Node", "labels.role=worker"},
		{"Role", "Storage", "labels.role=Storage"},
		{"Arch", "x86_64", "arch=amd64"},
		{"Serial", "'0042", "serial=0042"},
		{"Serial", `="0042"`, "serial=0042"},
		{"Serial", "#N/A", ""},
		{"MAC", "0C-C4-7A-00-00-01,\n0cc4.7a00.0002", "mac=0c:c4:7a:00:00:01 0c:c4:7a:00:00:02"},
	} {
		want := strings.Fields(tt[2])
		cell := `"` + strings.ReplaceAll(tt[1], `"`, `""`) + `"`
		table, err := read([]byte(tt[0] + ",UUID\n" + cell + ",u\n"))
		if err != nil {
			t.Errorf("%q: %v", tt, err)
			continue
		}
		delete(table.Rows[0].Values, "uuid")
		if got := strings.Fields(summary(table)[0]); !slices.Equal(got, want) {
			t.Errorf("%s %q is read as %q, want %q", tt[0], tt[1], got, want)
		}
	}
}

const rack = `Name,Role,IP,Notes
Rack 7,,,
a,Server,10.0.0.1,
tor-1,Access Switch,10.0.0.2,
Name,Role,IP,Notes
b,GPU,10.0.0.3,new
c,Server,DHCP,
Total,,3,
`

func TestRowsThatAreNotMachinesAreNamedAndLeftOut(t *testing.T) {
	t.Parallel()
	table := expect(t, Options{}, rack, "ip=10.0.0.1 labels.role=Server name=a", "ip=10.0.0.3 labels.role=GPU name=b")
	skipped := map[int]string{}
	for _, s := range table.Skipped {
		skipped[s.Line] = s.Name
	}
	if diff := cmp.Diff(map[int]string{2: "rack 7", 4: "tor-1", 7: "c", 8: "total"}, skipped); diff != "" {
		t.Error(diff)
	}
	expect(t, Options{}, "Name,Rack\nsum-1,r1\nTotal,\n", "labels.rack=r1 name=sum-1")
}

func TestAPersonChoosesRowsAndColumns(t *testing.T) {
	t.Parallel()
	columns := map[string]string{"ip": "bmc.address", "Role": "", "Notes": "labels.note"}
	expect(t, Options{Columns: columns, Where: map[string][]string{"role": {"gpu", "Access Switch"}}}, rack,
		"bmc.address=10.0.0.2 name=tor-1", "bmc.address=10.0.0.3 labels.note=new name=b")
	expect(t, Options{Columns: map[string]string{"Rechner": "name"}}, "Rechner;Farbe\na;rot\n", "name=a")
	for want, o := range map[string]Options{
		`heading "Colour"`: {Where: map[string][]string{"Colour": {"red"}}},
		`field "install"`:  {Columns: map[string]string{"Role": "install"}},
		"has passwords":    {Columns: map[string]string{"Password": "labels.note"}},
		"filter":           {Where: map[string][]string{"Role": {"Router"}}},
	} {
		if _, err := o.Read([]byte("Name,Role,Password\na,Server,hunter2\n")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: error %v, want %q", o, err, want)
		}
	}
}
