package machines

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Unlisted returns the machines that no node of a whole inventory is, or may be. A damaged node may be any of them.
func (k *Known) Unlisted(nodes []inventory.Node) []store.Machine {
	if slices.ContainsFunc(nodes, inventory.Node.Damaged) {
		return nil
	}

	listed := make(map[string]bool, len(nodes))
	for _, f := range k.FindAll(nodes) {
		for _, m := range f.all() {
			listed[m.ID] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(k.all), func(m store.Machine) bool { return listed[m.ID] })
}

// BeingRemoved returns the machine without a file whose removal has begun under a name.
func (k *Known) BeingRemoved(nodes []inventory.Node, cluster, node string) (store.Machine, bool) {
	for _, m := range k.Unlisted(nodes) {
		if slices.ContainsFunc(k.holds, func(h store.Hold) bool { return isRemovalOf(h, m) && h.Cluster == cluster && h.Node == node }) {
			return m, true
		}
	}
	return store.Machine{}, false
}

// IsLeaving reports whether the removal of the machine from the cluster that it was last in has begun, and not ended.
func (f Found) IsLeaving() bool {
	return f.Hold != nil && isRemovalOf(*f.Hold, f.Machine) && !isLeftoverOf(*f.Hold, f.Machine)
}

// RemovedUnlisted follows Removed for a node without a file, whose machine has an ID. Without the BMC's address, Removed
// does not find a machine that is only known by a serial.
func RemovedUnlisted(s *store.Store, id string, nodes []inventory.Node, e store.Event, wiped bool) error {
	all, err := s.Machines()
	i := slices.IndexFunc(all, func(m store.Machine) bool { return m.ID == id })
	if err != nil || i < 0 {
		return err
	}
	if err := s.SaveMachines(asRemoved(all[i], e, wiped)); err != nil {
		return err
	}
	return DeleteLeftovers(s, nodes)
}

// RemovePredecessors follows Removed. It takes the boards that the node of an event had before a swap out of its cluster too.
// Each keeps the protection of its own disks, and no longer passes it on to a new server behind its BMC.
func RemovePredecessors(s *store.Store, nodes []inventory.Node, e store.Event) error {
	known, err := Load(s)
	if err != nil {
		return err
	}

	var former []store.Machine
	for _, m := range known.Unlisted(nodes) {
		if m.Cluster == e.Cluster && m.Node == e.Node && m.Removed.IsZero() {
			m.Removed = e.Time.Add(-time.Second) // its successor was the last one behind the BMC
			former = append(former, m)
		}
	}
	return s.SaveMachines(former...)
}

// WasRemoved reports whether all machines that last had a name were removed from their cluster.
func (k *Known) WasRemoved(cluster, node string) bool {
	named := k.byTrace[cluster+"/"+node]
	return len(named) > 0 && !slices.ContainsFunc(named, func(i int) bool { return k.all[i].Removed.IsZero() })
}

func isRemovalOf(h store.Hold, m store.Machine) bool { return h.Removed && h.MachineID() == m.ID }

// isLeftoverOf excludes a newer hold, which is of a second removal that is unfinished.
func isLeftoverOf(h store.Hold, m store.Machine) bool {
	return !m.Removed.IsZero() && isRemovalOf(h, m) && !h.Since.After(m.Removed)
}

// WithoutLeftoverHolds returns the machines as they are after DeleteLeftovers.
func (k *Known) WithoutLeftoverHolds(nodes []inventory.Node) *Known {
	if !slices.ContainsFunc(k.holds, func(h store.Hold) bool { return h.Removed }) {
		return k
	}

	unlisted := k.Unlisted(nodes)
	without := *k
	without.holds = slices.DeleteFunc(slices.Clone(k.holds), func(h store.Hold) bool {
		return slices.ContainsFunc(unlisted, func(m store.Machine) bool { return isLeftoverOf(h, m) })
	})
	return &without
}

// Leftovers is what the state still shows of removed nodes whose files were deleted. The records of their machines are no
// part of it, because they protect a disk that was not wiped (I2, I11). Neither is a hold that a person has set.
type Leftovers struct {
	Holds   []store.Hold
	Records []store.Node
}

// FindLeftovers compares a state with a whole inventory.
func FindLeftovers(s *store.Store, nodes []inventory.Node) (left Leftovers, err error) {
	known, err := Load(s)
	if err != nil || !slices.ContainsFunc(known.all, func(m store.Machine) bool { return !m.Removed.IsZero() }) {
		return left, err
	}
	for _, m := range known.Unlisted(nodes) {
		if m.Removed.IsZero() {
			continue
		}
		for _, h := range known.holds {
			if isLeftoverOf(h, m) {
				left.Holds = append(left.Holds, h)
			}
		}
		record, found, err := s.Node(m.Cluster, m.Node) // of an installation that the hold has refused
		if err != nil {
			return left, err
		}
		nameTaken := slices.ContainsFunc(nodes, func(n inventory.Node) bool { return n.ID() == m.NodeID() })
		if found && !nameTaken && (record.Machine == m.ID || record.Machine == "") {
			left.Records = append(left.Records, record)
		}
	}
	return left, nil
}

// DeleteLeftovers deletes what FindLeftovers finds.
func DeleteLeftovers(s *store.Store, nodes []inventory.Node) error {
	left, err := FindLeftovers(s, nodes)
	if err != nil {
		return err
	}
	for _, r := range left.Records {
		event := store.Event{
			Time: time.Now().UTC(), Run: r.Run, Cluster: r.Cluster, Node: r.Name, State: string(lifecycle.Pending), Previous: r.State,
			Message: "removed from its cluster and from the inventory",
		}
		if err := s.Forget(r.Cluster, r.Name, event, store.Machine{}); err != nil {
			return err
		}
	}
	for _, h := range left.Holds {
		if _, err := s.RemoveHold(h); err != nil {
			return err
		}
	}
	return nil
}
