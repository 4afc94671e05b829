package install

import (
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// Collision is a value that several nodes have, in their files or from their BMCs.
type Collision struct {
	identity.Collision
	// Frozen are the nodes that cannot be told apart by another value. No run touches them (I1).
	Frozen []string
}

// Collisions returns the values that several nodes of the inventory have, with the strongest key
// first. It uses what BMCs reported to this process.
func (c *Controller) Collisions() []Collision { return collisions(c.env.fleet) }

// Conflict says why a node, given as cluster/name, cannot be told apart from others. It returns ""
// if it can.
func (c *Controller) Conflict(id string) string {
	verdict, known := c.env.fleet.Own(id)
	if !known || verdict.Outcome != identity.Conflict {
		return ""
	}
	return verdict.Reason
}

func collisions(f *observation.Fleet) []Collision {
	shared := f.Collisions()
	all := make([]Collision, 0, len(shared))
	conflicts := map[string]bool{} // by node
	for _, s := range shared {
		c := Collision{Collision: s}
		for _, id := range s.Names {
			frozen, looked := conflicts[id]
			if !looked {
				verdict, known := f.Own(id)
				frozen = known && verdict.Outcome == identity.Conflict
				conflicts[id] = frozen
			}
			if frozen {
				c.Frozen = append(c.Frozen, id)
			}
		}
		all = append(all, c)
	}
	return all
}
