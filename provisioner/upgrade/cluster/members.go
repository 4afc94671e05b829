package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// selectNodes returns the nodes that the request selects.
func (u *Upgrade) selectNodes() ([]inventory.Node, error) {
	s := inventory.Selection{Cluster: u.Request.Cluster, Selector: u.Request.Selector}
	if u.Request.Nodes != "" {
		s.Nodes = []string{u.Request.Nodes}
	}
	if u.Request.Exclude != "" {
		s.Exclude = []string{u.Request.Exclude}
	}
	selected, err := u.Tree.Select(s)
	if err != nil {
		return nil, web.Invalid(err, "")
	}
	return selected, nil
}

// unselected names the members that the request does not select.
func (u *Upgrade) unselected() (names []string, err error) {
	selected, err := u.selectNodes()
	if err != nil {
		return nil, err
	}
	for _, n := range u.members() {
		if !slices.ContainsFunc(selected, func(c inventory.Node) bool { return c.Name == n.Name }) {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

// readCanary returns the names in a hostlist, in the same order.
func (u *Upgrade) readCanary(hostlist string) ([]string, error) {
	if hostlist == "" {
		return nil, nil
	}
	patterns, err := inventory.ParseHostlist(hostlist)
	if err != nil {
		return nil, web.Invalid(fmt.Errorf("--canary: %w", err), "")
	}
	var names []string
	for _, pattern := range patterns {
		matching, err := u.Tree.Select(inventory.Selection{Cluster: u.Request.Cluster, Nodes: []string{pattern}})
		if err != nil {
			return nil, web.Invalid(fmt.Errorf("--canary: %w", err), "")
		}
		for _, n := range matching {
			if !slices.Contains(names, n.Name) {
				names = append(names, n.Name)
			}
		}
	}
	return names, nil
}

// checkAccess returns an error if a node has no talosconfig.
func (u *Upgrade) checkAccess() error {
	for _, n := range u.members() {
		access, err := u.Access(n)
		switch {
		case err != nil:
			return web.Invalid(err, "")
		case access == nil:
			return web.Invalid(fmt.Errorf("the inventory has no Talos API credentials for %s: set talosconfig in the cluster's _defaults.yaml", n.ID()), "")
		}
	}
	return nil
}

// unlocated returns the members whose address is not known.
func (u *Upgrade) unlocated() []inventory.Node {
	return slices.DeleteFunc(u.members(), func(n inventory.Node) bool {
		m := u.machineOf(n)
		return n.IP != "" || slices.Contains(u.exclude, n.Name) || m != nil && !m.Member()
	})
}

// checkAddresses returns an error if it is not known where a member is.
func (u *Upgrade) checkAddresses() error {
	if lost := u.unlocated(); len(lost) > 0 {
		return web.Invalid(fmt.Errorf("the inventory has no ip for %s, and it was not found elsewhere: add it, or skip the node with --exclude %s", lost[0].ID(), lost[0].Name), "")
	}
	return nil
}

// withUnlocated adds such members to a comparison as silent nodes, so that the others are still compared.
func (u *Upgrade) withUnlocated(plan upgrade.Plan) upgrade.Plan {
	for _, n := range u.unlocated() {
		f := upgrade.Find(upgrade.CodeUnreachable, n.Name, "the inventory has no ip for it, and it was not found elsewhere")
		plan.Nodes = append(plan.Nodes, upgrade.PlanNode{Node: n.Name, Action: upgrade.ActionHold, Stops: []upgrade.Version{}, Findings: []upgrade.Finding{f}})
	}
	return plan
}

// listed returns the cluster's nodes, as the inventory was last read.
func (u *Upgrade) listed() []inventory.Node {
	u.mu.Lock()
	defer u.mu.Unlock()
	var nodes []inventory.Node
	for _, n := range u.nodes {
		if n.Cluster == u.Request.Cluster {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// members is like listed, but the IP of each node is where it was found. If its ip was edited since, that counts.
func (u *Upgrade) members() []inventory.Node {
	nodes := u.listed()
	for i, n := range nodes {
		if m := u.machineOf(n); m != nil && m.Node.IP == n.IP {
			nodes[i].IP = m.Address()
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, n := range nodes {
		nodes[i].IP = cmp.Or(u.moved[n.Name], n.IP)
	}
	return nodes
}

// listMembers reads the inventory again and returns the cluster's nodes. If the inventory has errors, somebody may be
// editing it, and the last version stays in use.
func (u *Upgrade) listMembers(ctx context.Context) ([]upgrade.Member, error) {
	u.reload(ctx)
	known, err := machines.Load(u.State)
	if err != nil {
		return nil, err
	}
	var members []upgrade.Member
	for _, n := range u.members() {
		if n.IP == "" || !u.isSelected(n) {
			continue
		}
		held, machine := "", known.Find(n, u.fleet.Reported(n.ID()))
		if m := cmp.Or(u.machineOf(n), &observation.Machine{Node: n, Known: machine}); !m.Member() {
			continue
		}
		if machine.Hold != nil {
			held = machine.Hold.Text(n.Cluster, n.Name)
		}
		access, _ := u.Access(n) // without a talosconfig, the node is reported as unreachable
		members = append(members, upgrade.Member{
			Access: access,
			Name:   n.Name, Host: n.IP, Schematic: n.SchematicID, SchematicContent: n.Schematic, Registry: n.InstallerRegistry, SecureBoot: n.SecureBoot, Labels: n.Labels,
			// The boards of a chassis have the same serial. A serial that no other node has does no harm here.
			Chassis: cmp.Or(u.fleet.Reported(n.ID()).Serial, machine.Facts.Serial, n.Serial), Held: held,
		})
	}
	return members, nil
}

// isSelected says whether a node belongs to the upgrade. With --node or --selector, nodes that were added to the
// inventory since the request do not.
func (u *Upgrade) isSelected(n inventory.Node) bool {
	if u.Request.Nodes == "" && u.Request.Selector == "" {
		return true
	}
	return slices.ContainsFunc(u.Tree.Nodes, func(known inventory.Node) bool { return known.ID() == n.ID() })
}

// reload reads the inventory again.
func (u *Upgrade) reload(ctx context.Context) {
	tree, findings, err := inventory.Load(u.Inventory)
	if err == nil && findings.HasErrors() {
		err = fmt.Errorf("it has errors: %s", findings[0])
	}
	if err != nil {
		u.Log.WarnContext(ctx, "the inventory cannot be read now, so its last version is used", "inventory", u.Inventory, "error", err)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.reloaded = tree
	if slices.EqualFunc(u.nodes, tree.Nodes, inventory.Node.Equal) {
		return
	}
	u.nodes = tree.Nodes
	u.fleet.Replace(tree.Nodes)
}

// findMember returns the first node of the cluster for which match is true.
func (u *Upgrade) findMember(match func(inventory.Node) bool) (inventory.Node, bool) {
	members := u.members()
	i := slices.IndexFunc(members, match)
	if i < 0 {
		return inventory.Node{}, false
	}
	return members[i], true
}

// member returns the node of the cluster with a name, as the inventory has it.
func (u *Upgrade) member(name string) (inventory.Node, error) {
	n, known := u.fleet.Node(u.Request.Cluster + "/" + name)
	if !known {
		return n, fmt.Errorf("the inventory no longer has the node %s", name)
	}
	return n, nil
}
