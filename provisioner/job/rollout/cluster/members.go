package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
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
		return nil, api.Invalid(err, "")
	}
	return selected, nil
}

// unselected names the members that the request does not select.
func (u *Upgrade) unselected() (names []string, err error) {
	selected, err := u.selectNodes()
	if err != nil {
		return nil, err
	}
	isSelected := setOfIDs(selected)
	for _, n := range u.Live.Members() {
		if !isSelected[n.ID()] {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func setOfIDs(nodes []inventory.Node) map[string]bool {
	set := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		set[n.ID()] = true
	}
	return set
}

// readCanary returns the names in a hostlist, in the same order.
func (u *Upgrade) readCanary(hostlist string) ([]string, error) {
	if hostlist == "" {
		return nil, nil
	}
	patterns, err := inventory.ParseHostlist(hostlist)
	if err != nil {
		return nil, api.Invalid(fmt.Errorf("--canary: %w", err), "")
	}
	var names []string
	for _, pattern := range patterns {
		matching, err := u.Tree.Select(inventory.Selection{Cluster: u.Request.Cluster, Nodes: []string{pattern}})
		if err != nil {
			return nil, api.Invalid(fmt.Errorf("--canary: %w", err), "")
		}
		for _, n := range matching {
			if !slices.Contains(names, n.Name) {
				names = append(names, n.Name)
			}
		}
	}
	return names, nil
}

// unlocated returns the members whose address is not known.
func (u *Upgrade) unlocated() []inventory.Node {
	return slices.DeleteFunc(u.Live.Members(), func(n inventory.Node) bool {
		m := u.Live.Machine(n)
		return n.IP != "" || slices.Contains(u.Exclude, n.Name) || m != nil && !m.Member()
	})
}

// checkAddresses returns an error if it is not known where a member is.
func (u *Upgrade) checkAddresses() error {
	if lost := u.unlocated(); len(lost) > 0 {
		return api.Invalid(fmt.Errorf("the inventory has no ip for %s, and it was not found elsewhere: add it, or skip the node with --exclude %s", lost[0].ID(), lost[0].Name), "")
	}
	return nil
}

// withUnlocated adds such members to a comparison as silent nodes, so that the others are still compared.
func (u *Upgrade) withUnlocated(plan rollout.Plan) rollout.Plan {
	for _, n := range u.unlocated() {
		f := finding.Find(finding.CodeUnreachable, n.Name, "the inventory has no ip for it, and it was not found elsewhere")
		plan.Nodes = append(plan.Nodes, rollout.PlanNode{Node: n.Name, Action: rollout.ActionHold, Stops: []release.Version{}, Findings: []finding.Finding{f}})
	}
	return plan
}

// ListMembers reads the inventory again and returns the cluster's nodes. If the inventory has errors, somebody may be
// editing it, and the last version stays in use.
func (u *Upgrade) ListMembers(ctx context.Context) ([]rollout.Member, error) {
	known, err := u.reload(ctx)
	if err != nil {
		return nil, err
	}
	// With --node or --selector, nodes that were added to the inventory since the request do not belong to the upgrade.
	takesNewNodes := u.Request.Nodes == "" && u.Request.Selector == ""
	wasListed := setOfIDs(u.Tree.Nodes)
	var members []rollout.Member
	for _, n := range u.Live.Members() {
		if n.IP == "" || !takesNewNodes && !wasListed[n.ID()] {
			continue
		}
		held, hint, machine := "", "", known.Find(n, u.Live.Fleet.Reported(n.ID()))
		m := cmp.Or(u.Live.Machine(n), &observation.Machine{Node: n, Known: machine})
		if !m.Member() {
			continue
		}
		if machine.Hold != nil {
			held = machine.Hold.Text(n.Cluster, n.Name)
		} else if _, refusals := preflight.Check(m, preflight.Start, preflight.Consent{}); refusals != nil {
			held, hint = refusals[0].Text, refusals[0].Hint
		}
		access, _ := u.Access(n) // without a talosconfig, the node is reported as unreachable
		members = append(members, rollout.Member{
			Access: access, Installed: machine.InstalledInCluster(), Installing: machine.Installing != nil, Fallback: machine.Fallback, FallbackHint: machine.FallbackRemedy(),
			Boot: machine.Boot, Name: n.Name, Host: n.IP, Schematic: u.desired(n).SchematicID, SchematicContent: u.desired(n).Schematic, Registry: n.InstallerRegistry, SecureBoot: n.SecureBoot, Labels: n.Labels,
			// The boards of a chassis have the same serial. A serial that no other node has does no harm here.
			Chassis: cmp.Or(u.Live.Fleet.Reported(n.ID()).Serial, machine.Facts.Serial, n.Serial), Held: held, HeldHint: hint,
		})
	}
	return members, nil
}

// WithStandIn returns the options of an inventory that has the node, with the credentials of a sibling.
func (o Options) WithStandIn(standIn, sibling inventory.Node) Options {
	access := o.Access
	o.standIns = []inventory.Node{standIn}
	o.Access = func(n inventory.Node) (*talos.Access, error) {
		if n.ID() == standIn.ID() {
			n = sibling
		}
		return access(n)
	}
	return o
}
