package install

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
)

// This file says what could have told the program about a machine. It looks only at the world and at the
// inventory. The callers have the lock.

// notice is how long something must have been true until the program must know it. It looks before it
// acts, and keeps a list of members for 15 seconds.
const notice = 20 * time.Second

// meant returns the machine that a person means by a node, whatever is behind the address of its BMC.
func (w *world) meant(n inventory.Node) *machine {
	if i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.file != "" && m.file == n.File }); i >= 0 {
		return w.machines[i]
	}
	return w.behind(placeOf(n))
}

// answers reports whether the configured Talos of a machine can be reached.
func (w *world) answers(m *machine) bool {
	return m.talos == configuredNow && w.at(m.address) == m && time.Since(w.stirred) > notice
}

// accepts reports whether a machine answers to the talosconfig of a node.
func (w *world) accepts(m *machine, n inventory.Node) bool {
	c := w.clusterOf(m)
	return c != nil && c == w.clusters[n.Cluster] && c.talosconfig && w.answers(m)
}

// listed reports whether the cluster of a node lists a machine, at an endpoint of the talosconfig or at
// the ip of any node.
func (w *world) listed(m *machine, o *order, n inventory.Node) bool {
	return slices.ContainsFunc(w.machines, func(asked *machine) bool {
		return w.accepts(asked, n) && slices.Contains(w.listedBy(asked), m) && (slices.Contains(w.clusterOf(asked).endpoints, asked.address) ||
			slices.ContainsFunc(o.inventory, func(other inventory.Node) bool { return other.Cluster == n.Cluster && other.IP == asked.address }))
	})
}

// proves reports whether a machine can be found from a node, and tells which one it is.
func (w *world) proves(m *machine, o *order, n inventory.Node) bool {
	return w.accepts(m, n) && (m.address == n.IP || w.listed(m, o, n))
}

// listedAs reports whether the cluster lists a machine with the name or the ip of a node.
func (w *world) listedAs(m *machine, o *order, n inventory.Node) bool {
	return w.listed(m, o, n) && (m.system.hostname == n.Name || m.system.address == n.IP)
}

// filesDisagree reports whether the serials in the inventory show that a machine is not that of a node.
func (w *world) filesDisagree(m *machine, o *order, n inventory.Node) bool {
	own := w.fileOf(m, o)
	return n.Serial != "" && n.Serial != m.facts.Serial || own.File != n.File && own.BoardSerial != "" || n.BoardSerial != "" && n.BoardSerial != m.facts.BoardSerial
}

// fileOf returns the node by which people mean a machine.
func (w *world) fileOf(m *machine, o *order) inventory.Node {
	if i := slices.IndexFunc(o.inventory, func(n inventory.Node) bool { return w.meant(n) == m }); i >= 0 {
		return o.inventory[i]
	}
	return inventory.Node{}
}

// installedShows says what shows that the machine behind a node's BMC is installed, or returns "".
func (w *world) installedShows(m *machine, o *order, n inventory.Node) string {
	switch {
	case m.found:
		return "the state has met it"
	case w.answers(m) && m.address == n.IP:
		return "it answers at its ip"
	case w.proves(m, o, n):
		return "its cluster lists it, and it answers"
	case m.on && time.Since(m.returned) > notice && w.listedAs(m, o, n):
		return "its cluster lists it with the name or the ip of its node"
	}
	return ""
}

// mistakeShows says what shows that the machine behind a node's BMC is another one than was meant, or
// returns "".
func (w *world) mistakeShows(m *machine, o *order, n inventory.Node) string {
	own, meant := w.fileOf(m, o), w.meant(n)
	atOwnIP := m.system != nil && own.IP == m.system.address
	switch {
	case w.filesDisagree(m, o, n):
		return "the serials in the files disagree"
	case w.accepts(meant, n) && meant.address == n.IP:
		return "another machine answers at the node's ip"
	case w.proves(m, o, n) && (atOwnIP || m.system.hostname == own.Name):
		return "it answers as another node"
	case m.found && atOwnIP && own.ID() == m.name: // after a rename, the state may have a name that no node has
		return "the state has met it at the ip of another node"
	}
	return ""
}

// roleShows reports whether anything tells that a machine is a control plane.
func (w *world) roleShows(m *machine, o *order, n inventory.Node) bool {
	c := w.clusterOf(m)
	return c != nil && m.system.controlPlane && (c.configs || c.labels || w.proves(m, o, n) || w.listedAs(m, o, n) || m.found && c.talosconfig)
}
