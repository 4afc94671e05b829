package store

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Keys returns the nodes of the claim as cluster/name, sorted.
//
// Deprecated: Keep the names for which the claim was made.
func (c *Claim) Keys() []string { return slices.Clone(c.keys) }

// Site returns the site that is led.
//
// Deprecated: Keep the name for which the leadership was taken.
func (l *Leadership) Site() string { return l.site }

// Location returns where the state is, as messages name it. It contains no secret.
//
// Deprecated: The errors of a Store name its location.
func (s *Store) Location() string { return s.path }

// Events calls visit with all events in order, until it returns false.
//
// Deprecated: Use EventsAfter.
func (s *Store) Events(visit func(Event) bool) error {
	return s.EventsAfter(0, func(_ uint64, e Event) bool { return visit(e) })
}

// Held returns the hold that has the name of a node, or that is on the machine of its record. It returns false
// if there is none.
//
// Deprecated: Use machines.At, which also recognises a machine that no run has seen under this name (I11).
func (s *Store) Held(cluster, node string) (Hold, bool, error) {
	record, _, err := s.Node(cluster, node)
	if err != nil {
		return Hold{}, false, err
	}
	holds, err := s.Holds()
	for _, h := range holds {
		if h.Cluster == cluster && h.Node == node || h.MachineID() == record.Machine {
			return h, true, nil
		}
	}
	return Hold{}, false, err
}

// PoweredOn stores that this program has powered on a node and its machine (I7). It does nothing for a node
// without a record.
//
// Deprecated: Use machines.NotePowerOn, which also protects a machine without a record.
func (s *Store) PoweredOn(cluster, name string, at time.Time) error {
	err := s.db.update(func(tx writer) error {
		var n Node
		if found, err := getJSON(tx, bucketNodes, nodeKey(cluster, name), &n); err != nil || !found {
			return err
		}
		var m Machine
		id := []byte(cmp.Or(n.Machine, namedMachine(cluster, name)))
		known, err := getJSON(tx, bucketMachines, id, &m)
		if err != nil {
			return err
		}
		n.LastPowerOn, m.LastPowerOn = at, at
		if err := putJSON(tx, bucketNodes, nodeKey(cluster, name), n); err != nil || !known {
			return err
		}
		return putJSON(tx, bucketMachines, id, m)
	})
	if err != nil {
		return fmt.Errorf("write %s/%s to the state %s: %w", cluster, name, s.path, err)
	}
	return nil
}
