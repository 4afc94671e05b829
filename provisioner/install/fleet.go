package install

import (
	"github.com/talos-provision/provision/internal/safety/observation"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// Fleet knows all nodes of the inventory, of every cluster. It combines the files with what BMCs
// reported, and finds the node that a machine is. It is safe for concurrent use.
type Fleet struct{ nodes observation.Fleet }

// NewFleet makes the fleet of an inventory. No BMC has reported anything yet.
func NewFleet(nodes []inventory.Node) *Fleet {
	f := &Fleet{}
	f.Replace(nodes)
	return f
}

// Replace replaces the inventory. Reports of a BMC are kept while its node has the same BMC
// address.
func (f *Fleet) Replace(nodes []inventory.Node) { f.nodes.Replace(nodes) }

// Learn adds what the BMC of a node reported.
func (f *Fleet) Learn(id string, reported identity.Facts) { f.nodes.Learn(id, reported) }

// Match finds the node that a machine with these facts is.
func (f *Fleet) Match(observed identity.Facts) identity.Verdict { return f.nodes.Match(observed) }

// Collisions returns the values that several nodes have, with the strongest key first.
func (f *Fleet) Collisions() []Collision { return collisions(&f.nodes) }

// Verify checks that the machine behind a node's BMC is this node and no other (I1).
func (f *Fleet) Verify(n inventory.Node, reported identity.Facts) (identity.Verdict, *Failure) {
	verdict, err := f.nodes.Verify(n, reported)
	if err != nil {
		return verdict, held(CauseIdentity, "%w", err)
	}
	return verdict, nil
}
