package install

import (
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// SetInventory replaces the inventory. Nodes of a run keep the values of their plan until the run
// ends, because a person has confirmed these.
func (c *Controller) SetInventory(next Inventory) {
	c.env.setInventory(next)
	c.env.refreshFleet()
}

func (env *environment) setInventory(next Inventory) {
	env.mu.Lock()
	defer env.mu.Unlock()

	env.inventory = next
	maps.DeleteFunc(env.configs, func(id string, _ renderedConfig) bool { return env.active.lookup(id) == nil })
}

// refreshFleet updates the fleet with the present inventory. Nodes of runs keep the values of their
// plan.
func (env *environment) refreshFleet() {
	env.refreshing.Lock()
	defer env.refreshing.Unlock()
	nodes := slices.Clone(env.current().Nodes)
	planned := env.active.list()
	for i, n := range nodes {
		if p := planned[n.ID()]; p != nil {
			nodes[i] = p.Node
			delete(planned, n.ID())
		}
	}
	for _, n := range planned {
		nodes = append(nodes, n.Node)
	}
	env.fleet.Replace(nodes)
}

// current returns the present inventory.
func (env *environment) current() Inventory {
	env.mu.Lock()
	defer env.mu.Unlock()
	return env.inventory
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
func (env *environment) forgetConfigs(nodes []inventory.Node) {
	env.mu.Lock()
	defer env.mu.Unlock()
	for _, n := range nodes {
		if env.active.lookup(n.ID()) == nil {
			delete(env.configs, n.ID())
		}
	}
}
