package install

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// edits are changes of inventory files by people. The address of the BMC stays, because the model
// finds the machine of a node by it.
var edits = []func(m *model, nodes []inventory.Node, i int) []inventory.Node{
	renameNode, moveNode, moveNode, swapNodes, swapNodes, giveAddress, deleteNode, restoreNode,
	func(_ *model, nodes []inventory.Node, i int) []inventory.Node {
		nodes[i].Install = !nodes[i].Install
		return nodes
	},
	func(_ *model, nodes []inventory.Node, i int) []inventory.Node {
		nodes[i].Labels = map[string]string{"rack": nodes[i].Labels["rack"], "row": "7"}
		return nodes
	},
}

// edit replaces the inventory with another generation.
func (m *model) edit() {
	change, i := edits[m.rng.IntN(len(edits))], m.rng.IntN(len(m.nodes))
	if m.isTwin(m.nodes[i]) {
		change = renameNode
	}
	m.apply(change, i)
}

// apply changes the file of one node.
func (m *model) apply(change func(*model, []inventory.Node, int) []inventory.Node, i int) {
	before := m.nodes
	m.nodes = change(m, slices.Clone(m.nodes), i)
	m.w.noteEdits(before, m.nodes)
	if c, _ := m.w.controller(); c != nil {
		c.SetInventory(Inventory{Nodes: m.nodes})
	}
}

// renameNode gives a file a name that no other file had.
func renameNode(m *model, nodes []inventory.Node, i int) []inventory.Node {
	nodes[i].Name = fmt.Sprintf("crane-%d", m.number())
	return nodes
}

func (m *model) number() int {
	m.fresh++
	return m.fresh
}

// moveNode moves a file to the folder of the other cluster. If its name is taken there, it gets
// another one.
func moveNode(m *model, nodes []inventory.Node, i int) []inventory.Node {
	n := &nodes[i]
	n.Cluster = map[string]string{"a": "b", "b": "a"}[n.Cluster]
	if slices.ContainsFunc(slices.Concat(nodes[:i], nodes[i+1:], m.gone), func(o inventory.Node) bool { return o.ID() == n.ID() }) {
		return renameNode(m, nodes, i)
	}
	return nodes
}

// swapNodes swaps the names of two files.
func swapNodes(m *model, nodes []inventory.Node, i int) []inventory.Node {
	a, b := &nodes[i], &nodes[m.rng.IntN(len(nodes))]
	if m.isTwin(*b) {
		return nodes
	}
	a.Cluster, a.Name, b.Cluster, b.Name = b.Cluster, b.Name, a.Cluster, a.Name
	return nodes
}

// giveAddress gives a node an unused address. Its machine is silent there until it is installed
// again.
func giveAddress(m *model, nodes []inventory.Node, i int) []inventory.Node {
	if of := m.w.behind(placeOf(nodes[i])); nodes[i].IP != "" && m.w.mayHide(of) {
		nodes[i].IP = fmt.Sprintf("10.0.2.%d", m.number())
	}
	return nodes
}

// deleteNode deletes a file, unless it is the last one.
func deleteNode(m *model, nodes []inventory.Node, i int) []inventory.Node {
	if len(nodes) == 1 {
		return nodes
	}
	m.gone = append(m.gone, nodes[i])
	return slices.Delete(nodes, i, i+1)
}

// restoreNode restores a deleted file, if there is one. If its name is taken, it gets another one.
func restoreNode(m *model, nodes []inventory.Node, _ int) []inventory.Node {
	if len(m.gone) == 0 {
		return nodes
	}
	n := m.gone[0]
	m.gone = m.gone[1:]
	taken := slices.ContainsFunc(nodes, func(o inventory.Node) bool { return o.ID() == n.ID() })
	nodes = append(nodes, n)
	if taken {
		return renameNode(m, nodes, len(nodes)-1)
	}
	return nodes
}

// restoreAll restores every file, and marks all nodes to be installed.
func (m *model) restoreAll() {
	nodes := slices.Clone(m.nodes)
	for len(m.gone) > 0 {
		nodes = restoreNode(m, nodes, 0)
	}
	for i := range nodes {
		nodes[i].Install = true
	}
	m.nodes = nodes
}

// noteEdits notes what happened to the nodes of machines. A machine may be booted once more if its
// node moved to another cluster, was deleted, or has another address, because its run had begun
// before that.
func (w *world) noteEdits(before, after []inventory.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range before {
		i := slices.IndexFunc(after, func(o inventory.Node) bool { return placeOf(o) == placeOf(n) })
		m := w.behind(placeOf(n))
		switch {
		case i < 0:
			m.edited = true
			w.note(entry{what: didEdit, m: m, run: "nothing"})
		case after[i].Install != n.Install:
			m.edited = true
			w.note(entry{what: didEdit, m: m, run: fmt.Sprintf("%s with install: %t", n.ID(), after[i].Install)})
		case after[i].ID() != n.ID() || after[i].IP != n.IP:
			m.edited = m.edited || after[i].Cluster != n.Cluster || after[i].IP != n.IP
			w.note(entry{what: didEdit, m: m, run: after[i].ID() + " at " + after[i].IP})
		}
	}
}
