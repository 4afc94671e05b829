package install

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI12AnUnreachableMachineIsNotWipedForTheNICOfItsFormerBoard(t *testing.T) {
	t.Parallel()
	oldBoard := []string{macOf(1), secondCard}
	newBoard := []string{macOf(8), macOf(9)}
	for name, tt := range map[string]struct {
		nic            string
		bmc, inventory []string
		want           api.Action
		warnings       int
	}{
		"the same board":                           {secondCard, oldBoard, oldBoard, api.ActionInstall, 0},
		"a NIC that only Talos has seen":           {secondCard, oldBoard[:1], oldBoard[:1], api.ActionInstall, 0},
		"a name that Talos has not seen":           {"eth7", oldBoard, oldBoard, api.ActionInstall, 1},
		"a new board":                              {secondCard, newBoard, newBoard, api.ActionHold, 0},
		"a new board with stale macs":              {secondCard, newBoard, oldBoard, api.ActionHold, 0},
		"a new board whose BMC lists no MAC":       {secondCard, nil, newBoard, api.ActionHold, 0},
		"a new board with the old NIC in macs":     {secondCard, newBoard, []string{macOf(8), secondCard}, api.ActionInstall, 0},
		"a new board with the corrected interface": {macOf(9), newBoard, newBoard, api.ActionInstall, 0},
		"a new board and the NIC that boots":       {"", newBoard, newBoard, api.ActionInstall, 0},
	} {
		_, c, n := withCards(t, lifecycle.Pending, tt.nic)
		m := &observation.Machine{Node: n.Node, System: observation.Silent}
		m.Node.MACs = tt.inventory
		m.BMC.Facts.MACs = tt.bmc
		m.Record = store.Node{BootMAC: secondCard, Hardware: &store.Hardware{Cards: []store.Card{
			{Name: "eno1", MAC: macOf(1)}, {Name: "eno2", MAC: secondCard, Carrier: true},
		}}}
		p := c.planner.judgeConfig(t.Context(), PlanNode{Action: api.ActionInstall, Until: api.UntilReady, Reinstall: true, node: m.Node, config: n.config}, m)
		if p.Action != tt.want || len(p.Warnings) != tt.warnings {
			t.Errorf("%s: %s, want %s: %s %q", name, p.Action, tt.want, p.Reason, p.Warnings)
		}
	}
}

func TestOnlyAStaticAddressOutsideOfTheBondNeedsAnotherBoot(t *testing.T) {
	t.Parallel()
	n := inventory.Node{IP: "10.0.0.1", Bond: inventory.Bond{Members: []string{"eno1", "eno2"}}}
	for cmdline, want := range map[string]bool{
		"": false, "ip=dhcp": false, "ip=10.0.0.1:::24::eno1": true, "ip=10.0.0.1:::24::bond0 bond=bond0:eno1,eno2": false,
	} {
		if got := bootedWithoutBond(n, cmdline); got != want {
			t.Errorf("%q: %t, want %t", cmdline, got, want)
		}
	}
}
