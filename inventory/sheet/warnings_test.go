package sheet

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// withCell reads a table whose line 3 has a cell below a heading.
func withCell(t *testing.T, heading, cell string) Table {
	t.Helper()
	table, err := read([]byte("MAC 2;" + heading + "\n0c:c4:7a:00:00:01;\n0c:c4:7a:00:00:02;" + cell + "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestADoubtfulValueGetsAWarningWithItsRowInEveryColumn(t *testing.T) {
	t.Parallel()
	cells := map[string][]string{
		"role": {"worker.", "wroker", "Server"}, "vlan": {"untagged"}, "site": {"NA", "KÃ¶ln"}, "rack": {"r7?", "r\u200b7"},
		"serial": {"S1001.", "S1001 (old)", "1.234.567"}, "name": {"node.1"},
	}
	for _, field := range knownFields() {
		cells[field] = append(cells[field], "n/a", "NaN", "TBD", "?", "-")
	}
	for heading, values := range cells {
		for _, value := range values {
			w := withCell(t, heading, value).Warnings
			if len(w) != 1 || w[0].Line != 3 || w[0].Heading != heading || !strings.Contains(w[0].Message, strconv.Quote(value)) {
				t.Errorf("%s %q: the warnings are %v", heading, value, w)
			}
		}
	}
}

func TestAClearValueGetsNoWarning(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ heading, cell, field, want string }{
		{"role", "Worker", "labels.role", "worker"}, {"role", "master", "labels.role", "controlplane"},
		{"vlan", "100.0", "vlan", "100"}, {"name", "n1.example.com", "name", "n1"}, {"site", "Köln (Süd)", "labels.site", "Köln (Süd)"},
		{"board serial", ".7XK2M33.CNFCP0004800AB.", "boardSerial", ".7XK2M33.CNFCP0004800AB."}, {"owner", "n/a", "owner", ""},
	} {
		if table := withCell(t, tc.heading, tc.cell); len(table.Warnings) > 0 || table.Rows[1].Values[tc.field] != tc.want {
			t.Errorf("%v: the row is %v, with the warnings %v", tc, table.Rows[1].Values, table.Warnings)
		}
	}
}

func TestI9AShiftedRowGetsAWarningWithoutItsExtraCell(t *testing.T) {
	t.Parallel()
	table, err := read([]byte("name,serial,rack,password\na,S1,r1,x,\nb,S2,r,1,hunter2\nc,r1\n"))
	lines := make([]int, 0, len(table.Warnings))
	for _, w := range table.Warnings {
		if lines = append(lines, w.Line); strings.Contains(w.Message, "hunter2") {
			t.Errorf("the password is in %v", w)
		}
	}
	if err != nil || !slices.Equal(lines, []int{3, 4}) {
		t.Errorf("the warnings are %v, and the error is %v", table.Warnings, err)
	}
}
