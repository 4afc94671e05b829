package observation

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// askChassis returns the other nodes of a chassis, in any cluster, that run on the board behind the node's BMC.
// A chassis serial cannot show that two BMC addresses are swapped, but the UUID can (I1).
func (o *Observer) askChassis(ctx context.Context, m *Machine) []sighting {
	if m.Facts.UUID == "" {
		return nil
	}
	others := o.Fleet.inChassis(m.Node, m.Facts.Serial)
	answers := make([][]sighting, len(others))
	_ = each(ctx, others, func(i int, other inventory.Node) error { // Observe reports the end of ctx
		answers[i] = o.ask(ctx, other, nil, other.IP) // with the talosconfig of its own cluster
		return nil
	})
	return slices.DeleteFunc(slices.Concat(answers...), func(s sighting) bool { return !s.running.Reached || !hasUUID(s, m.Facts) })
}

// inChassis returns the nodes other than n whose files have a chassis serial.
func (f *Fleet) inChassis(n inventory.Node, serial string) (others []inventory.Node) {
	if serial = identity.NormalizeSerial(serial); serial == "" {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.nodes {
		if other := &f.nodes[i]; identity.NormalizeSerial(other.Serial) == serial && other.ID() != n.ID() {
			others = append(others, *other)
		}
	}
	return others
}
