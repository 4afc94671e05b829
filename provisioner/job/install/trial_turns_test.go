package install

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

func TestEachControlPlaneHasATrialOfItsOwn(t *testing.T) {
	roles := []observation.Role{observation.Worker, observation.Worker, observation.ControlPlane, observation.ControlPlane, observation.ControlPlane}
	nodes, planned := make([]*node, len(roles)), make([]PlanNode, len(roles))
	for i, role := range roles {
		nodes[i], planned[i] = &node{}, PlanNode{role: role, turn: i + 1}
		nodes[i].Name = "node"
	}
	var tried trial
	tried.begin(nodes, planned)
	expect := func(when string, want ...bool) {
		t.Helper()
		got := make([]bool, len(nodes))
		for i, n := range nodes {
			first, _, _, err := tried.turnOf(n)
			got[i] = first == nil && err == nil
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: may go %v, want %v", when, got, want)
		}
	}
	tried.pass(nodes[0])
	expect("a worker has passed", true, true, true, false, false)
	tried.pass(nodes[2])
	expect("a control plane has passed", true, true, true, true, false)
	tried.fail(nodes[3], &Failure{Cause: api.CauseConfigured})
	tried.leave(nodes[3])
	expect("the next one was installed", true, true, true, false, false)
}
