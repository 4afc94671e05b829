package observation

import (
	"context"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// answering is an Admin that only tells the facts of its machine.
type answering struct {
	Admin
	facts identity.Facts
}

func (a answering) Inspect(context.Context, string) talos.Running {
	return talos.Running{Reached: true, Facts: a.facts}
}

// Talos does not report the board serial. Without the BMC, the node would stay unproven, and no upgrade or
// removal would note its installation (I2).
func TestANodeWithOnlyABoardSerialIsProvenThroughItsBMC(t *testing.T) {
	t.Parallel()
	n := inventory.Node{Cluster: "a", Name: "node-1", IP: "10.0.0.1", BoardSerial: "ZM1"}
	n.BMC.Address = "10.9.0.1"
	const uuid = "7a1e0000-0000-4000-8000-000000000001"
	known, err := machines.Load(nil)
	if err != nil {
		t.Fatal(err)
	}
	o := &Observer{
		Fleet: NewFleet([]inventory.Node{n}), Known: known,
		Identify: func(context.Context, inventory.Node) (bmc.Identity, error) {
			return bmc.Identity{Facts: identity.Facts{BoardSerial: "ZM1", UUID: uuid}, PowerState: bmc.On}, nil
		},
		Probe:  func(context.Context, string) talos.Observation { return talos.Observation{State: talos.Configured} },
		Admin:  func(inventory.Node) Admin { return answering{facts: identity.Facts{UUID: uuid}} },
		Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
	}
	m, err := o.One(t.Context(), Target{Node: n})
	if err != nil || m.System != Configured || m.Facts.UUID != uuid {
		t.Errorf("%+v, %v; want a configured machine with the UUID %s", m, err, uuid)
	}
}
