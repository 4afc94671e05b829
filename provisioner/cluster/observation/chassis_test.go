package observation

import (
	"fmt"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

func TestI1ALearnedSerialDoesNotContradictTheMACOfAnotherBoard(t *testing.T) {
	t.Parallel()
	boards := make([]identity.Facts, 3)
	nodes := make([]inventory.Node, 3)
	for i := range nodes {
		boards[i] = identity.Facts{Serial: "S4CHASSIS01", UUID: fmt.Sprint("7a1e5c3d-0b2f-4a60-8c11-0cc47a00000", i+1), MACs: []string{fmt.Sprint("0c:c4:7a:00:00:0", i+1)}}
		nodes[i] = inventory.Node{Cluster: "a", Name: fmt.Sprint("node-", i), MACs: boards[i].MACs}
	}
	f := NewFleet(nodes)
	for i, n := range nodes {
		if movedNIC := (identity.Facts{Serial: boards[0].Serial, UUID: boards[0].UUID, MACs: n.MACs}); i > 0 && f.IsNode(n, movedNIC) {
			t.Errorf("the first board passes for %s", n.Name)
		}
		if !f.IsNode(n, boards[i]) {
			t.Errorf("%s gets %+v", n.Name, f.Match(boards[i]))
		}
		f.Learn(n.ID(), boards[i])
	}
}
