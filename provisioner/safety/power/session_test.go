package power

import (
	"context"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// board is a BMC that counts its power-offs.
type board struct {
	Client
	id   bmc.Identity
	offs int
}

func (b *board) Identify(context.Context) (bmc.Identity, error) { return b.id, nil }
func (b *board) PowerOff(context.Context) error                 { b.offs++; return nil }

func TestI14ASessionSwitchesOffOnlyTheMachineOfItsPermit(t *testing.T) {
	t.Parallel()
	node := inventory.Node{Cluster: "a", Name: "node-1", Serial: "S1", BMC: inventory.BMC{Address: "bmc"}}
	machine := func(serial, board string) bmc.Identity {
		return bmc.Identity{PowerState: bmc.Off, Facts: identity.Facts{Serial: serial, BoardSerial: board}}
	}
	permit := func(name string, id bmc.Identity, action preflight.Action) preflight.Permit {
		p, _ := preflight.Check(&observation.Machine{Node: inventory.Node{Cluster: "a", Name: name}, BMC: id, At: time.Now()}, action, preflight.Consent{})
		return p
	}
	own, foreign := machine("S1", "B1"), machine("S2", "B2")
	for name, tt := range map[string]struct {
		behind bmc.Identity
		permit preflight.Permit
		offs   int
	}{
		"its own permit":            {own, permit("node-1", own, preflight.Install), 1},
		"no permit":                 {own, preflight.Permit{}, 0},
		"for another action":        {own, permit("node-1", own, preflight.Adopt), 0},
		"for another node":          {own, permit("node-2", own, preflight.Install), 0},
		"for another board":         {own, permit("node-1", machine("S1", "B2"), preflight.Install), 0},
		"the BMC is not the node's": {foreign, permit("node-1", foreign, preflight.Install), 0},
	} {
		b := &board{id: tt.behind}
		bmcs := BMCs{Fleet: observation.NewFleet([]inventory.Node{node}), Dial: func(context.Context, inventory.Node) (Client, error) { return b, nil }}
		session, err := bmcs.Open(t.Context(), node)
		if err != nil {
			t.Fatal(err)
		}
		if err := session.PowerOff(t.Context(), tt.permit); b.offs != tt.offs || (err == nil) != (tt.offs == 1) {
			t.Errorf("%s: %d power-offs, %v; want %d", name, b.offs, err, tt.offs)
		}
	}
}
