package observation

import (
	"context"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

func TestANodeOfAnotherClusterIsFoundBehindTheBMCOfADeadNode(t *testing.T) {
	t.Parallel()
	dead := inventory.Node{Cluster: "quay", Name: "node-2", IP: "10.0.0.2", Serial: "S424242X"}
	alive := inventory.Node{Cluster: "west", Name: "cp-1", IP: "10.0.1.1", Serial: dead.Serial}
	dead.BMC.Address, alive.BMC.Address = "10.9.0.1", "10.9.0.2"
	const ofAlive, ofDead = "7a1e0000-0000-4000-8000-000000000001", "7a1e0000-0000-4000-8000-000000000002"
	for uuid, swapped := range map[string]bool{ofAlive: true, ofDead: false} {
		o := observerAt(t, alive.IP, nil, dead, alive)
		o.Admin = func(n inventory.Node) Admin {
			if n.Cluster != alive.Cluster {
				return nil
			}
			return answering{facts: identity.Facts{Serial: alive.Serial, UUID: ofAlive}}
		}
		m, err := o.One(t.Context(), Target{Node: dead, Loss: true, BMC: func(context.Context, inventory.Node) (bmc.Identity, error) {
			return bmc.Identity{Facts: identity.Facts{Serial: dead.Serial, UUID: uuid}, PowerState: bmc.On}, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		if (m.Conflict != "") != swapped || strings.Contains(m.Conflict, alive.ID()) != swapped {
			t.Errorf("swapped %t: the conflict is %q", swapped, m.Conflict)
		}
	}
}
