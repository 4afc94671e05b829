package compare_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

func TestI19AConfigAsksForAStoppedValueUntilThatValueChanges(t *testing.T) {
	t.Parallel()
	modules := func(list string) string { return "machine: {kernel: {modules: [" + list + "]}}" }
	sysctls := func(pairs string) string { return "machine: {sysctls: {" + pairs + "}}" }
	moved := func(pairs string) string { return document + "SysctlConfig\nparams: {" + pairs + "}" }
	link := func(more string) string { return document + "LinkConfig\nname: eno1\n" + more }
	for name, tt := range map[string]struct {
		running, stopped, later string
		values, asked           int
	}{
		"another key is added":              {"", sysctls("a: hunter2"), sysctls("a: hunter2, b: x"), 1, 1},
		"a revert":                          {"", sysctls("a: hunter2"), "", 1, 0},
		"a correction":                      {sysctls("a: x"), sysctls("a: hunter2"), sysctls("a: z"), 1, 0},
		"one of two is corrected":           {"", sysctls("a: x, b: x"), sysctls("a: x, b: z"), 2, 1},
		"a list gets another item":          {modules("{name: a}"), modules("{name: a}, {name: bad}"), modules("{name: c}, {name: a}, {name: bad}"), 1, 1},
		"the item leaves the list":          {modules("{name: a}"), modules("{name: a}, {name: bad}"), modules("{name: a}, {name: c}"), 1, 0},
		"a removal stays":                   {sysctls("a: x"), "", sysctls("b: x"), 1, 1},
		"a removed key gets a value":        {sysctls("a: x"), "", sysctls("a: z"), 1, 0},
		"a removed item stays away":         {modules("{name: a}, {name: b}"), modules("{name: a}"), modules("{name: a}, {name: c}"), 1, 1},
		"a removed item is back":            {modules("{name: a}, {name: b}"), modules("{name: a}"), modules("{name: b}, {name: a}"), 1, 0},
		"a document gets another key":       {link("mtu: 1500"), link("mtu: 9000"), link("mtu: 9000\nup: true"), 1, 1},
		"a new document is taken back":      {"", link("mtu: 9000"), "", 6, 0}, // it also ends the default DHCP
		"it moves to a document":            {"", sysctls("a: x"), moved("a: x"), 1, 1},
		"it moves back":                     {"", moved("a: x"), sysctls("a: x"), 1, 1},
		"it moves, and is corrected":        {"", sysctls("a: x"), moved("a: z"), 1, 0},
		"a removal is undone in a document": {sysctls("a: x"), "", moved("a: x"), 1, 0},
		"a pure move is taken back":         {sysctls("a: x"), moved("a: x"), sysctls("a: x"), 4, 0},
		"only the order changes":            {modules("{name: a}, {name: b}"), modules("{name: b}, {name: a}"), "", 0, 0},
	} {
		contract := map[bool]string{true: "v1.14", false: "v1.13"}[strings.Contains(tt.stopped+tt.later, document)]
		values := configtest.Compare(t, configtest.Patched(t, contract, tt.running, ""), configtest.Patched(t, contract, tt.stopped, "")).Values()
		asked := compare.AsksFor(configtest.Patched(t, contract, tt.later, ""), values)
		if len(values) != tt.values || len(asked) != tt.asked || strings.Contains(strings.Join(values, " "), "hunter2") {
			t.Errorf("%s: %q were stopped, and %q are still asked for; want %d and %d", name, values, asked, tt.values, tt.asked)
		}
	}
}
