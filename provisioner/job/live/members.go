package live

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Follow makes NewestTree ask a daemon instead of the folder. It must be called before the work begins.
func (c *Cluster) Follow(newest func() source.Generation) { c.newest = newest }

// Follows reports whether Follow was given a daemon's inventory.
func (c *Cluster) Follows() bool { return c.newest != nil }

// Reload reads the folder again. If it has errors that concern the cluster, somebody may be editing it, and the last
// version stays in use.
func (c *Cluster) Reload(ctx context.Context) {
	tree, findings, err := inventory.Load(c.Inventory)
	if err == nil && !c.canUse(tree, findings) {
		err = fmt.Errorf("it has errors: %s", findings[0])
	}
	if err != nil {
		c.Log.WarnContext(ctx, "the inventory cannot be read now, so its last version is used", "inventory", c.Inventory, "error", err)
		return
	}
	tree = c.withStandIns(tree)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.EqualFunc(cmp.Or(c.reloaded, c.Tree).Nodes, tree.Nodes, inventory.Node.Equal) {
		c.Fleet.Replace(tree.Nodes)
	}
	c.reloaded = tree
}

// canUse reports whether no error of an inventory concerns the work.
func (c *Cluster) canUse(tree *inventory.Tree, findings inventory.Findings) bool {
	own := slices.DeleteFunc(slices.Clone(tree.Nodes), func(n inventory.Node) bool { return n.Cluster != c.Name })
	haveSameTalos := func(a, b inventory.Node) bool { return a.TalosVersion == b.TalosVersion }

	need := isolation.Clusters
	switch {
	case c.Follows(): // a daemon rejects an inventory as a whole
		need = isolation.Everything
	case slices.EqualFunc(own, c.Nodes(), haveSameTalos): // the command has accepted these versions
		need = isolation.Running
	}

	return isolation.Inventory{Folder: c.Inventory, Nodes: tree.Nodes, Findings: findings}.Allows(need, own)
}

func (o Options) withStandIns(tree *inventory.Tree) *inventory.Tree {
	for _, standIn := range o.StandIns {
		if !slices.ContainsFunc(tree.Nodes, func(n inventory.Node) bool { return n.ID() == standIn.ID() }) {
			// With its moved file, two nodes would have one machine (I1).
			others := slices.DeleteFunc(slices.Clone(tree.Nodes), func(n inventory.Node) bool { return n.File != "" && n.File == standIn.File })
			tree = &inventory.Tree{Nodes: append(others, standIn)}
		}
	}
	return tree
}

// LoadedTree returns the inventory as its folder was last read.
func (c *Cluster) LoadedTree() *inventory.Tree {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.reloaded, c.Tree)
}

// NewestTree returns the newest inventory and its folder. Without a daemon, that is the result of the last Reload.
func (c *Cluster) NewestTree() (*inventory.Tree, string) {
	if c.Follows() {
		g := c.newest()
		return g.Tree, g.Folder
	}
	return c.LoadedTree(), c.Inventory
}

// Nodes returns the cluster's nodes as the inventory has them.
func (c *Cluster) Nodes() (nodes []inventory.Node) {
	for _, n := range c.LoadedTree().Nodes {
		if n.Cluster == c.Name {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Node returns one of Nodes.
func (c *Cluster) Node(name string) (inventory.Node, error) {
	n, known := c.Fleet.Node(c.Name + "/" + name)
	if !known {
		return n, fmt.Errorf("the inventory no longer has the node %s", name)
	}
	return n, nil
}

// Members is like Nodes, but the IP of each node is where it was found. If its ip was edited since, that counts.
func (c *Cluster) Members() []inventory.Node {
	nodes := c.Nodes()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, n := range nodes {
		nodes[i].IP = c.addressOf(n)
	}
	return nodes
}

// addressOf needs the lock.
func (c *Cluster) addressOf(n inventory.Node) string {
	if m := c.observed[n.ID()]; m != nil && m.Node.IP == n.IP {
		n.IP = m.Address()
	}
	return cmp.Or(c.moved[n.Name], n.IP)
}

// Member returns the one of Members with a name.
func (c *Cluster) Member(name string) (inventory.Node, bool) {
	n, err := c.Node(name)

	c.mu.Lock()
	defer c.mu.Unlock()

	n.IP = c.addressOf(n)

	return n, err == nil
}

// MemberAt returns the one of Members with an address. Each call of Talos needs it, so it only searches after a change.
func (c *Cluster) MemberAt(host string) (inventory.Node, bool) {
	nodes := c.LoadedTree().Nodes

	c.mu.Lock()
	defer c.mu.Unlock()

	i, found := c.positions[host]
	if !found || i >= len(nodes) || nodes[i].Cluster != c.Name || c.addressOf(nodes[i]) != host {
		c.indexAddresses(nodes)
		i, found = c.positions[host]
	}
	if !found {
		return inventory.Node{}, false
	}

	n := nodes[i]
	n.IP = host

	return n, true
}

// indexAddresses gives an address that two members have to the first.
func (c *Cluster) indexAddresses(nodes []inventory.Node) {
	c.positions = map[string]int{}

	for i, n := range slices.Backward(nodes) {
		if n.Cluster == c.Name {
			c.positions[c.addressOf(n)] = i
		}
	}
}

// FindMember returns the first of Members that matches.
func (c *Cluster) FindMember(match func(inventory.Node) bool) (inventory.Node, bool) {
	members := c.Members()
	i := slices.IndexFunc(members, match)
	if i < 0 {
		return inventory.Node{}, false
	}
	return members[i], true
}

// MoveMember notes the address that a node has got, from its config or from DHCP.
func (c *Cluster) MoveMember(name, host string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moved[name] = host
}

func (c *Cluster) configs() machineconfig.Source {
	return machineconfig.Source{Inventory: c.Inventory, Registry: c.InstallerRegistry}
}

// LikelyControlPlanes returns the members that may be control planes, by their machine configs. Nodes without a readable
// config come after these, and last those that were silent, because each costs a timeout.
func (c *Cluster) LikelyControlPlanes() []inventory.Node {
	var sure, unknown, silent []inventory.Node
	configs := c.configs()
	for _, n := range c.Members() {
		m := c.Machine(n)
		switch isControlPlane, isKnown := configs.IsControlPlane(n); {
		case n.IP == "", m != nil && !m.Member(), isKnown && !isControlPlane:
		case m != nil && !m.RunsConfig():
			silent = append(silent, n)
		case !isKnown:
			unknown = append(unknown, n)
		default:
			sure = append(sure, n)
		}
	}
	return slices.Concat(sure, unknown, silent)
}
