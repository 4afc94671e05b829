package machines

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file recognises a renamed node that has only a serial, which the boards of a chassis share. Its machine may be
// held or suspended although no run has worked on it.

// lookalikes returns those machines with the serial of a node that only a name or an ip could tell from it.
func (k *Known) lookalikes(n inventory.Node, alike []int) []int {
	if n.BMC.Key() != "" || n.BoardSerial != "" || n.UUID != "" || len(n.MACs) > 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(alike), func(i int) bool { return k.all[i].BMC != "" })
}

// renamed returns the lookalike with the ip of a node, if there is one. Without an ip, the name within the cluster counts.
func (k *Known) renamed(n inventory.Node, lookalikes []int) []int {
	for _, i := range lookalikes {
		if m := k.all[i]; HasIP(m, n) || n.IP == "" && m.IP == "" && m.Node == n.Name {
			return []int{i}
		}
	}
	return nil
}

// HasIP reports whether a machine is known under the ip of a node.
func HasIP(m store.Machine, n inventory.Node) bool {
	return n.IP != "" && (m.IP == n.IP || m.Address == n.IP)
}

// FindAll is Find for all nodes of an inventory. A new node may also be a lookalike that no other node is, because its
// name and its ip may have changed together.
func (k *Known) FindAll(nodes []inventory.Node) []Found {
	all, taken := make([]Found, 0, len(nodes)), make(map[string]bool, len(nodes))
	for _, n := range nodes {
		f := k.Find(n, identity.Facts{})
		all, taken[f.ID] = append(all, f), true
	}
	for i := range all {
		f := &all[i]
		if at := slices.IndexFunc(f.lookalikes, func(m store.Machine) bool { return !taken[m.ID] }); at >= 0 && len(f.Maybe) == 0 {
			f.Maybe, taken[f.lookalikes[at].ID] = []store.Machine{f.lookalikes[at]}, true
		}
	}
	return all
}

// setCandidates gives a node the other machines that it may be, the one with its ip first.
func (k *Known) setCandidates(f *Found, maybe, lookalikes []int) {
	for _, i := range maybe {
		switch m := k.all[i]; {
		case m.ID == f.ID:
		case HasIP(m, f.node):
			f.Maybe = slices.Insert(f.Maybe, 0, m)
		default:
			f.Maybe = append(f.Maybe, m)
		}
	}
	for _, i := range lookalikes {
		if f.New {
			f.lookalikes = append(f.lookalikes, k.all[i])
		}
	}
}

// mayBe reports whether the hold of another machine applies to this one.
func (f Found) mayBe(id string) bool {
	return slices.ContainsFunc(f.Maybe, func(m store.Machine) bool { return m.ID == id }) ||
		slices.ContainsFunc(f.lookalikes, func(m store.Machine) bool { return m.ID == id && (m.IP == "" || f.node.IP == "") })
}
