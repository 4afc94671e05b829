package remove

import (
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: The state has never met the dead board, and the files have only the serial of the chassis.
func TestI11TheRemovalOfADeadBoardLeavesItsNeighbourAlone(t *testing.T) {
	t.Parallel()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	board := func(number string) (inventory.Node, identity.Facts) {
		n := inventory.Node{Cluster: "a", Name: "node-" + number, Serial: "CHASSIS", Install: true}
		n.BMC.Address = "10.9.0." + number
		return n, identity.Facts{Serial: "CHASSIS", BoardSerial: "ZM" + number}
	}
	dead, facts := board("1")
	r := &Removal{nodeJob: nodeJob{node: dead, id: "removal", live: &live.Cluster{Options: live.Options{State: state, Publish: func(store.Event) {}}}}}
	s := situation{Machine: &observation.Machine{Node: dead, Facts: facts}}
	if err := r.hold(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if err := r.forget(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	known, err := machines.Load(state)
	if err != nil {
		t.Fatal(err)
	}
	for number, protected := range map[string]bool{"1": true, "2": false} {
		if f := known.Find(board(number)); (f.Hold != nil) != protected || (f.Installed() != "") != protected {
			t.Errorf("board %s has the hold %+v, and is installed by %q; want protected: %t", number, f.Hold, f.Installed(), protected)
		}
	}
}
