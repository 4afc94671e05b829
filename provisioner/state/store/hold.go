package store

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	sentence "github.com/talos-provision/provision/internal/advice"
)

// Hold keeps the program off a machine and its BMC until a person ends it.
type Hold struct {
	// Cluster and Node are the name of the machine.
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// Reason explains the hold to others, and By is the person who set it.
	Reason string    `json:"reason"`
	By     string    `json:"by"`
	Since  time.Time `json:"since"`
	// Machine is the ID of the machine, and BMC the address of its BMC, as inventory.BMC.Key
	// returns it.
	Machine string `json:"machine,omitempty"`
	BMC     string `json:"bmc,omitempty"`
	// Removed: the machine is or was taken out of its cluster. The hold ends by itself with the first
	// inventory that does not want the node installed.
	Removed bool `json:"removed,omitempty"`
	// ToMaintenance: that removal keeps the user volumes, and leaves the machine in maintenance mode.
	ToMaintenance bool `json:"toMaintenance,omitempty"`
}

// Text says who holds the machine of a node, since when and why. If the machine had another name
// then, it is included.
func (h Hold) Text(cluster, node string) string {
	as := ""
	if h.Cluster != cluster || h.Node != node {
		as = " as " + h.Cluster + "/" + h.Node
	}
	since := h.Since.Local().Format(time.DateTime)
	return fmt.Sprintf("%s holds it%s since %s: %s", cmp.Or(h.By, "somebody"), as, since, sentence.Quote(h.Reason))
}

// MachineID is the ID of the machine. A hold from schema 3 only has the name of its node.
func (h Hold) MachineID() string {
	if h.Machine != "" {
		return h.Machine
	}
	return namedMachine(h.Cluster, h.Node)
}

// key is the ID of the machine. So two machines that swap their names keep their holds. For a hold
// from schema 3, it is the name.
func (h Hold) key() []byte {
	if h.Machine != "" {
		return []byte(h.Machine)
	}
	return nodeKey(h.Cluster, h.Node)
}

// SetHold sets a hold on a machine, and replaces an existing one.
func (s *Store) SetHold(h Hold) error {
	err := s.db.update(func(tx writer) error { return putJSON(tx, bucketHolds, h.key(), h) })
	if err != nil {
		return fmt.Errorf("hold %s/%s in the state %s: %w", h.Cluster, h.Node, s.path, err)
	}
	return nil
}

// RemoveHold ends a hold. It returns false if there was none.
func (s *Store) RemoveHold(h Hold) (removed bool, err error) {
	err = s.db.update(func(tx writer) error {
		raw, err := tx.get(bucketHolds, h.key())
		if removed = raw != nil; err != nil || !removed {
			return err
		}
		return tx.del(bucketHolds, h.key())
	})
	if err != nil {
		return false, fmt.Errorf("release %s/%s in the state %s: %w", h.Cluster, h.Node, s.path, err)
	}
	return removed, nil
}

// Holds returns all holds by cluster and node.
func (s *Store) Holds() ([]Hold, error) {
	holds, err := listJSON[Hold](s.db, bucketHolds, nil)
	if err != nil {
		return nil, fmt.Errorf("read the holds of the state %s: %w", s.path, err)
	}
	slices.SortFunc(holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Node, b.Node))
	})
	return holds, nil
}
