package install

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI14APlanWarnsOfTheAddressOfAnInstalledMachineWithoutAFile(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		node, bmc, configuredBy string
		warns                   bool
	}{
		"its file was deleted":           {"node-9", "10.9.0.9 443 ", "run-1", true},
		"it was wiped":                   {"node-9", "10.9.0.9 443 ", "", false},
		"it is replaced under its name":  {"node-1", "10.9.0.9 443 ", "run-1", false},
		"it may be the node, by its BMC": {"node-9", "10.9.0.1 443 ", "run-1", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSim(t, 1, redfishtest.Generic())
				nodes := s.options.Inventory.Nodes
				old := store.Machine{ID: "old", Cluster: "a", Node: tt.node, BMC: tt.bmc, Address: nodes[0].IP, ConfiguredBy: tt.configuredBy, Facts: identity.Facts{Serial: "SN-9"}}
				if err := s.options.Store.SaveMachines(old); err != nil {
					t.Fatal(err)
				}
				plan, err := s.c.Plan(t.Context(), Request{Cluster: "a", Selected: nodes})
				if err != nil {
					t.Fatal(err)
				}
				namesIt := func(text string) bool { return strings.Contains(text, nodes[0].IP+" of a/node-1") }
				if p := plan.Nodes[0]; slices.ContainsFunc(p.Warnings, namesIt) != tt.warns || namesIt(p.Reason) != tt.warns || tt.warns && p.Action != api.ActionInstall {
					t.Errorf("%s: %s; warnings: %q", p.Action, p.Reason, p.Warnings)
				}
			})
		})
	}
}
