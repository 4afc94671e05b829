package machines_test

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: the boards of one chassis share its serial, and before their BMCs have answered, nothing
// else is known about them. Holding or releasing one of them must not affect the hold of another.
func TestI11EachBoardOfAChassisHasAHoldOfItsOwn(t *testing.T) {
	t.Parallel()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	board := func(name, bmc string) inventory.Node {
		n := inventory.Node{Cluster: "a", Name: name, File: name + ".yaml", Serial: "CHASSIS"}
		n.BMC.Address = bmc
		return n
	}
	first, second := board("node-1", "10.9.0.1"), board("node-2", "10.9.0.2")
	held := func(want ...string) {
		t.Helper()
		holds, err := state.Holds()
		if err != nil {
			t.Fatal(err)
		}
		got := make([]string, 0, len(holds))
		for _, h := range holds {
			got = append(got, h.Node)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("held (-want +got):\n%s", diff)
		}
	}
	for _, n := range []inventory.Node{first, second} {
		if err := machines.Hold(state, n, store.Hold{Reason: "memory is being replaced"}); err != nil {
			t.Fatal(err)
		}
	}
	held("node-1", "node-2")
	if released, err := machines.Release(state, second); err != nil || !released {
		t.Errorf("release: %t, %v", released, err)
	}
	held("node-1")
}

// I11: if a run only held some nodes, their machines are unknown. If two of them swap their names,
// both must still be held.
func TestI11NodesThatWereOnlyHeldAreNotKnownByTheirNames(t *testing.T) {
	t.Parallel()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	nodes := make([]inventory.Node, 2)
	for i, name := range []string{"node-1", "node-2"} {
		n := inventory.Node{Cluster: "a", Name: name, File: name + ".yaml", Serial: "S-" + name}
		n.BMC.Address = "https://" + name
		nodes[i] = n
		if err := state.Record(store.Node{Cluster: "a", Name: name, Machine: "machine of " + name, State: "Held"}, store.Event{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := machines.Hold(state, nodes[0], store.Hold{Reason: "fan"}); err != nil {
		t.Fatal(err)
	}
	nodes[0].Name, nodes[1].Name = "node-2", "node-1"
	if err := machines.Hold(state, nodes[1], store.Hold{Reason: "memory"}); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if f, err := machines.At(state, n); err != nil || f.Hold == nil || f.Hold.BMC != n.BMC.Key() {
			t.Errorf("%s, with the BMC %s, has the hold %+v, %v", n.Name, n.BMC.Address, f.Hold, err)
		}
	}
}

func TestI11AHoldFollowsANodeThatHasOnlyASerialAndSparesItsNeighbour(t *testing.T) {
	t.Parallel()
	for _, ip := range []string{"10.0.0.1", ""} {
		state := open(t)
		if err := machines.Hold(state, inventory.Node{Cluster: "a", Name: "n1", Serial: "CHASSIS", IP: ip}, store.Hold{Reason: "fan"}); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			node inventory.Node
			held bool
		}{
			{inventory.Node{Cluster: "b", Name: "n1", Serial: "CHASSIS", IP: ip}, true},
			{inventory.Node{Cluster: "b", Name: "crane", Serial: "CHASSIS", IP: ip}, true},
			{inventory.Node{Cluster: "b", Name: "n1", Serial: "CHASSIS", IP: "10.0.0.2"}, ip == ""},
			{inventory.Node{Cluster: "b", Name: "n1", Serial: "CHASSIS", MACs: board2.MACs}, false},
			{inventory.Node{Cluster: "b", Name: "n1", Serial: "OTHER", IP: ip}, false},
		} {
			if f, err := machines.At(state, test.node); err != nil || (f.Hold != nil) != test.held {
				t.Errorf("held at %q: %s at %q with %v has the hold %v: %v", ip, test.node.ID(), test.node.IP, test.node.Facts(), f.Hold, err)
			}
		}
	}
}
