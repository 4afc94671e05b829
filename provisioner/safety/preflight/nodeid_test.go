package preflight_test

import (
	"context"
	"slices"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// withNodeID is a Talos that reports only a node ID.
type withNodeID struct{ observation.Admin }

func (withNodeID) Inspect(context.Context, string) talos.Running {
	return talos.Running{Reached: true, Role: "worker", Facts: identity.Facts{NodeID: "abc"}}
}

// The inventory refuses install: true beside a nodeID. The preflight must not rely on that.
func TestI3ANodeIDPermitsNoNetworkBootAndNoBMCAction(t *testing.T) {
	t.Parallel()
	n := inventory.Node{Cluster: "a", Name: "node-1", IP: "10.0.0.1", NodeID: "abc", Install: true}
	for _, state := range []talos.State{talos.Unreachable, talos.Maintenance, talos.Configured} {
		o := &observation.Observer{
			Fleet: observation.NewFleet([]inventory.Node{n}), Known: machines.New(nil, nil),
			Probe:  func(context.Context, string) talos.Observation { return talos.Observation{State: state} },
			Admin:  func(inventory.Node) observation.Admin { return withNodeID{} },
			Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
		}
		m, err := o.One(t.Context(), observation.Target{Node: n})
		if err != nil || (m.System == observation.Configured) != (state == talos.Configured) {
			t.Fatalf("%v: %+v, %v", state, m, err)
		}
		for action, want := range map[preflight.Action]preflight.Code{
			preflight.Install: preflight.CodeWrongMachine, preflight.Reinstall: preflight.CodeWrongMachine, preflight.Wipe: preflight.CodeWrongMachine,
			preflight.Reboot: preflight.CodeBMC, preflight.Manual: preflight.CodeBMC,
		} {
			_, refusals := preflight.Check(m, action, preflight.Consent{InUse: true, DataLoss: true})
			if !slices.ContainsFunc(refusals, func(r preflight.Refusal) bool { return r.Code == want }) {
				t.Errorf("%v, action %v: %v, want the code %s", state, action, refusals, want)
			}
		}
	}
}

func TestI1ANodeIDFromTheStateDoesNotVouchForABMC(t *testing.T) {
	t.Parallel()
	n := inventory.Node{Cluster: "a", Name: "node-1", BMC: inventory.BMC{Address: "10.9.0.1"}}
	fleet, stored := observation.NewFleet([]inventory.Node{n}), identity.Facts{NodeID: "abc"}
	if fleet.Learn(n.ID(), stored); fleet.IsNode(n, stored) {
		t.Error("the node ID identifies a node with a BMC")
	}
}

func (withNodeID) Endpoints() []string { return nil }

func (withNodeID) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }

func (withNodeID) Volumes(context.Context, string) ([]talos.Volume, error) { return nil, nil }
