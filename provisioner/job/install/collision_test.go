package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

func TestCollisionsSayWhoIsFrozenByThem(t *testing.T) {
	t.Parallel()
	f := observation.NewFleet([]inventory.Node{
		// Four boards share the serial of their chassis, and each has its own board serial.
		{Name: "node-1", Cluster: "a", Serial: "S1"},
		{Name: "node-2", Cluster: "a", Serial: "S1"},
		// These two cannot be told apart.
		{Name: "node-3", Cluster: "a", Serial: "S2"},
		{Name: "node-4", Cluster: "b", Serial: "S2"},
		{Name: "node-5", Cluster: "b", Serial: "S3"},
		// Their BMCs were not asked yet, and will tell them apart.
		{Name: "node-6", Cluster: "b", Serial: "S4", BMC: inventory.BMC{Address: "10.0.1.6"}},
		{Name: "node-7", Cluster: "b", Serial: "S4", BMC: inventory.BMC{Address: "10.0.1.7"}},
		// No BMC can tell these apart, because a board belongs to one machine.
		{Name: "node-8", Cluster: "b", BoardSerial: "B8", BMC: inventory.BMC{Address: "10.0.1.8"}},
		{Name: "node-9", Cluster: "b", BoardSerial: "B8", BMC: inventory.BMC{Address: "10.0.1.9"}},
	})
	f.Learn("a/node-1", board1)
	f.Learn("a/node-2", board2)
	want := []Collision{
		{Collision: identity.Collision{Key: identity.KeyBoardSerial, Value: "B8", Names: []string{"b/node-8", "b/node-9"}}, Frozen: []string{"b/node-8", "b/node-9"}},
		{Collision: identity.Collision{Key: identity.KeySerial, Value: "S1", Names: []string{"a/node-1", "a/node-2"}}},
		{Collision: identity.Collision{Key: identity.KeySerial, Value: "S2", Names: []string{"a/node-3", "b/node-4"}}, Frozen: []string{"a/node-3", "b/node-4"}},
		{Collision: identity.Collision{Key: identity.KeySerial, Value: "S4", Names: []string{"b/node-6", "b/node-7"}}},
	}
	if diff := cmp.Diff(want, collisions(f)); diff != "" {
		t.Error(diff)
	}
	c := &Controller{env: &environment{fleet: f}}
	for id, conflict := range map[string]bool{"a/node-1": false, "a/node-3": true, "b/node-5": false, "b/node-6": false, "b/node-8": true, "b/node-10": false} {
		if got := c.Conflict(id); (got != "") != conflict {
			t.Errorf("the conflict of %s is %q", id, got)
		}
	}
}
