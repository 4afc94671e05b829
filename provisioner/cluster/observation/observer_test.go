package observation

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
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

// listing is an Admin whose cluster has one member.
type listing struct {
	answering
	host string
}

func (l listing) Endpoints() []string { return []string{l.host} }

func (l listing) Members(context.Context, string) ([]talos.ClusterMember, error) {
	return []talos.ClusterMember{{Hostname: "talos-2", Addresses: []string{l.host}}}, nil
}

// observerAt returns an observer for nodes without BMCs. A configured Talos answers at one address.
func observerAt(t *testing.T, host string, admin Admin, nodes ...inventory.Node) *Observer {
	t.Helper()
	known, err := machines.Load(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &Observer{
		Fleet: NewFleet(nodes), Known: known,
		Probe: func(_ context.Context, asked string) talos.Observation {
			if asked != host {
				return talos.Observation{State: talos.Unreachable}
			}
			return talos.Observation{State: talos.Configured}
		},
		Admin:  func(inventory.Node) Admin { return admin },
		Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
	}
}

// Another file has a value of the member too, so nothing proves which node it is.
func TestI14AMemberWithTheCardOfANodeMayBeThatNode(t *testing.T) {
	t.Parallel()
	facts := identity.Facts{Serial: "S-1", UUID: "7a1e0000-0000-4000-8000-000000000001", MACs: []string{"0c:c4:7a:00:00:01"}}
	n := inventory.Node{Cluster: "a", Name: "node-1", IP: "10.0.2.1", MACs: facts.MACs}
	other := inventory.Node{Cluster: "a", Name: "node-2", UUID: facts.UUID}
	o := observerAt(t, "10.0.1.1", listing{answering{facts: facts}, "10.0.1.1"}, n, other)
	m, err := o.One(t.Context(), Target{Node: n})
	if err != nil || !m.RunsConfig() && m.Conflict == "" {
		t.Errorf("%+v, %v; want that it counts as a machine in use", m, err)
	}
}

func TestI11AnUnprovenMachineWithoutABMCIsRememberedByItsFile(t *testing.T) {
	t.Parallel()
	n := inventory.Node{Cluster: "a", Name: "node-1", IP: "10.0.1.1", Serial: "S-1", MACs: []string{"0c:c4:7a:00:00:01"}}
	m, err := observerAt(t, n.IP, nil, n).One(t.Context(), Target{Node: n})
	if err != nil || m.System != Unproven {
		t.Fatalf("%+v, %v; want an unproven machine", m, err)
	}
	state, err := store.Open(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	if err := Note(state, "run-1", m); err != nil {
		t.Fatal(err)
	}
	known, err := machines.Load(state)
	if err != nil {
		t.Fatal(err)
	}
	renamed := inventory.Node{Cluster: "b", Name: "other", IP: "10.0.9.9", MACs: n.MACs}
	neighbour := inventory.Node{Cluster: "a", Name: "node-2", IP: "10.0.1.2", Serial: n.Serial, MACs: []string{"0c:c4:7a:00:00:02"}}
	if known.Find(renamed, identity.Facts{}).Installed() == "" || known.Find(neighbour, identity.Facts{}).Installed() != "" {
		t.Error("want that the machine counts as installed under another name, and the next board of its chassis does not")
	}
}

func (answering) Endpoints() []string { return nil }

func (answering) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }

func (answering) Volumes(context.Context, string) ([]talos.Volume, error) { return nil, nil }
