// Package layout decides the role, address, bond and install disk of each node of a new cluster, and
// writes the files that say so. It changes no value of a node that is installed.
package layout

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// RoleLabel is the label that says which machine config a node gets. Its values are the names of the
// files.
const (
	RoleLabel    = "role"
	ControlPlane = "controlplane"
	Worker       = "worker"
)

// ErrRefused means that going on could cost a cluster its keys, its network or somebody's edits.
var ErrRefused = errors.New("nothing was written")

// Layout is a cluster as it is going to be.
type Layout struct {
	Name  string
	Nodes []*Node
	tree  *inventory.Tree
	// unwritten are the changes that the tree has, and the files do not have yet.
	unwritten []discovery.Change
}

// Node has the values that a node is going to have.
type Node struct {
	inventory.Node
	// Hardware is nil if the machine was never seen in maintenance.
	Hardware  *store.Hardware
	Installed bool
	before    inventory.Node
	// bootMAC is the NIC that booted last, and diskRefused means that the last run did not find the install disk.
	bootMAC     string
	diskRefused bool
}

// New returns the layout that the inventory has. The records are those of the cluster in the state.
func New(tree *inventory.Tree, name string, records []store.Node) *Layout {
	known := make(map[string]store.Node, len(records))
	for _, r := range records {
		known[r.Name] = r
	}
	l := &Layout{Name: name, tree: tree}
	for _, n := range tree.Nodes {
		if n.Cluster == name {
			r := known[n.Name]
			l.Nodes = append(l.Nodes, &Node{
				Node: n, before: n, Hardware: r.Hardware, Installed: r.ConfiguredBy != "",
				bootMAC: r.BootMAC, diskRefused: api.Cause(r.Cause) == api.CauseInstallDisk,
			})
		}
	}
	return l
}

// Role returns the value of RoleLabel.
func (n *Node) Role() string { return n.Labels[RoleLabel] }

func (n *Node) setRole(role string) {
	labels := map[string]string{} // the nodes of a folder share their map
	maps.Copy(labels, n.Labels)
	n.Labels, labels[RoleLabel] = labels, role
}

// IsControlPlane reports whether that is the node's role.
func (n *Node) IsControlPlane() bool { return n.Role() == ControlPlane }

// IsPending reports whether the next run would install the node.
func (n *Node) IsPending() bool { return n.Install && !n.Installed }

// isSpare reports whether the node is neither a member of the cluster nor about to become one.
func (n *Node) isSpare() bool { return !n.Install && !n.Installed && n.IP == "" }

// Where returns the nodes that meet a condition.
func (l *Layout) Where(meets func(*Node) bool) []*Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n *Node) bool { return !meets(n) })
}

// Runs reports whether any node is installed.
func (l *Layout) Runs() bool {
	return slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.Installed })
}

// Names returns the names of nodes.
func Names(nodes []*Node) []string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return names
}

// LikelyControlPlanes returns three nodes, or one if there are fewer, because two members of etcd
// survive no more failures than one. It prefers nodes that do not share a chassis.
func (l *Layout) LikelyControlPlanes() []*Node {
	var apart, others []*Node
	for _, n := range l.Where((*Node).IsPending) {
		if n.Serial != "" && slices.ContainsFunc(apart, func(o *Node) bool { return o.Serial == n.Serial }) {
			others = append(others, n)
		} else {
			apart = append(apart, n)
		}
	}
	all := slices.Concat(apart, others)
	if len(all) >= 3 {
		return all[:3]
	}
	return all[:min(1, len(all))]
}

// SetControlPlanes makes the nodes of a host list control planes, and all others workers.
func (l *Layout) SetControlPlanes(hostlist string) error {
	chosen, err := l.tree.Select(inventory.Selection{Cluster: l.Name, Nodes: []string{hostlist}})
	if err != nil {
		return err
	}
	for _, n := range l.Nodes {
		if role := n.Role(); role != "" && role != ControlPlane && role != Worker {
			return fmt.Errorf("%s: the role label selects the machine config, but is %q: rename that label", n.Origin("labels."+RoleLabel), role)
		}
		n.setRole(Worker)
		if slices.ContainsFunc(chosen, func(c inventory.Node) bool { return c.Name == n.Name }) {
			if n.isSpare() && n.before.Labels[RoleLabel] != ControlPlane {
				return fmt.Errorf("%s cannot be a control plane, because no run would install it: set `install: true` in %s, or choose another node", n.Name, n.File)
			}
			n.setRole(ControlPlane)
		}
	}
	return nil
}

// LacksVersion reports whether the cluster has nodes, of which none has a version of Talos or runs one.
func (l *Layout) LacksVersion() bool {
	return len(l.Nodes) > 0 && !l.Runs() && !slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.TalosVersion != "" })
}

// SetImage gives the nodes that do not run yet a version of Talos and a schematic. "" keeps theirs.
func (l *Layout) SetImage(version, schematic string) {
	for _, n := range l.Where(func(n *Node) bool { return n.IsPending() || n.isSpare() }) {
		n.TalosVersion, n.SchematicID = cmp.Or(version, n.TalosVersion), cmp.Or(schematic, n.SchematicID)
	}
}

// Endpoint returns the URL of the Kubernetes API at the virtual IP, or else at the first control
// plane. It is "" if neither is known.
func (l *Layout) Endpoint() string {
	for _, n := range l.Where((*Node).IsControlPlane) {
		for _, host := range []string{n.VIP, n.IP} {
			if host != "" {
				return "https://" + net.JoinHostPort(host, "6443")
			}
		}
	}
	return ""
}
