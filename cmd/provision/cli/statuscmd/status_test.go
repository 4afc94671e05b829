package statuscmd

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestStatusWatchesForNodesOfWhichThereIsNews(t *testing.T) {
	t.Parallel()
	node := func(name, state, message string) heldNode {
		return heldNode{Node: store.Node{Cluster: "a", Name: name, State: state, Message: message}}
	}
	before := []heldNode{node("n1", "Booting", "kernel"), node("n2", "Booting", "kernel")}
	held := node("n2", "Booting", "kernel")
	held.Hold = &store.Hold{Cluster: "a", Node: "n2", Reason: "fans"}
	now := []heldNode{node("n1", "Booting", "kernel"), held, node("n3", "Pending", "")}
	news := changedNodes(before, now)
	names := make([]string, 0, len(news))
	for _, n := range news {
		names = append(names, n.Name)
	}
	if !slices.Equal(names, []string{"n2", "n3"}) {
		t.Errorf("news of %v, want n2, which is held, and n3, which is new", names)
	}
}
