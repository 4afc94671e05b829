package install

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// SetInventory replaces the inventory. Nodes of a run keep the values of their plan until the run
// ends, because a person has confirmed these.
func (c *Controller) SetInventory(next Inventory) {
	c.mu.Lock()
	c.inventory = next
	c.diskOrigins = adaptConfigs(next.Configs)
	for id := range c.configs {
		if c.nodes[id] == nil {
			delete(c.configs, id)
		}
	}
	c.mu.Unlock()
	c.refreshFleet()
}

// refreshFleet updates the fleet with the present inventory. Nodes of runs keep the values of their
// plan.
func (c *Controller) refreshFleet() {
	c.refreshing.Lock()
	defer c.refreshing.Unlock()
	c.mu.Lock()
	nodes := slices.Clone(c.inventory.Nodes)
	planned := make(map[string]*node, len(c.nodes))
	for id, n := range c.nodes {
		planned[id] = n
	}
	c.mu.Unlock()
	for i, n := range nodes {
		if p := planned[n.ID()]; p != nil {
			nodes[i] = p.Node
			delete(planned, n.ID())
		}
	}
	for _, n := range planned {
		nodes = append(nodes, n.Node)
	}
	c.fleet.Replace(nodes)
}

// current returns the present inventory.
func (c *Controller) current() Inventory {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inventory
}

// of returns all nodes of a cluster.
func (i Inventory) of(cluster string) []inventory.Node {
	var nodes []inventory.Node
	for _, n := range i.Nodes {
		if n.Cluster == cluster {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// installs reports whether a node's cluster has it with install: true, under its name or at its BMC. It runs before each
// step of each node, so it copies no node, and parses BMC addresses only if the name is gone.
func (i Inventory) installs(n inventory.Node) bool {
	has := func(same func(*inventory.Node) bool) bool {
		for at := range i.Nodes {
			if now := &i.Nodes[at]; now.Install && now.Cluster == n.Cluster && same(now) {
				return true
			}
		}
		return false
	}
	key := n.BMC.Key()
	return has(func(now *inventory.Node) bool { return now.Name == n.Name }) ||
		key != "" && has(func(now *inventory.Node) bool { return now.BMC.Key() == key })
}

// forgetConfigs makes the machine configs of some nodes again when they are needed. Nodes of a run
// keep theirs.
func (c *Controller) forgetConfigs(nodes []inventory.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range nodes {
		if c.nodes[n.ID()] == nil {
			delete(c.configs, n.ID())
		}
	}
}
