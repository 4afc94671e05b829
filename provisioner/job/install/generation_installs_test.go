package install

import (
	"fmt"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func marked(cluster, name, bmc string) inventory.Node {
	return inventory.Node{Cluster: cluster, Name: name, Install: true, BMC: inventory.BMC{Address: bmc}}
}

func TestI18ANodeStaysWantedUnderItsNameOrItsBMC(t *testing.T) {
	t.Parallel()
	current := Inventory{Nodes: []inventory.Node{marked("a", "n1", "bmc-1"), marked("a", "manual", ""), {Cluster: "a", Name: "unmarked"}}}
	for _, tt := range []struct {
		node inventory.Node
		want bool
	}{
		{marked("a", "n1", "bmc-2"), true},
		{marked("a", "renamed", "https://bmc-1"), true},
		{marked("b", "n1", "bmc-1"), false},
		{marked("a", "deleted", ""), false},
		{marked("a", "unmarked", ""), false},
	} {
		if got := current.installs(tt.node); got != tt.want {
			t.Errorf("%s: got %v", tt.node.ID(), got)
		}
	}
}

func TestCheckingOneNodeDoesNotAllocateForEachOther(t *testing.T) {
	current := Inventory{Nodes: make([]inventory.Node, 1000)}
	for i := range current.Nodes {
		current.Nodes[i] = marked("a", fmt.Sprint("n", i), fmt.Sprint("bmc-", i))
	}
	if got := testing.AllocsPerRun(100, func() { current.installs(current.Nodes[999]) }); got > 100 {
		t.Errorf("%v allocations in a fleet of 1,000", got)
	}
}
