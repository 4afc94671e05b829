package inventory

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/inventory/identity"
)

// unique lists the values that no two nodes may share. values returns a node's values in a
// normalised form. If a value only has to be unique in its cluster, it begins with the name of the
// cluster.
var unique = []struct {
	field  string
	rule   Rule
	values func(Node) []string
	hint   string
}{
	{"name", RuleSameName, func(n Node) []string { return []string{n.Cluster + "/" + n.Name} }, "rename one of the files"},
	{"ip", RuleSameIP, func(n Node) []string { return []string{canonicalIP(n.IP)} }, "give each node its own address"},
	{"boardSerial", RuleSameBoardSerial, func(n Node) []string { return []string{identity.NormalizeSerial(n.BoardSerial)} }, "a board belongs to one machine: fix one of them"},
	{"uuid", RuleSameUUID, func(n Node) []string { return []string{identity.NormalizeUUID(n.UUID)} }, "fix one of them, or remove both if the machines really share it"},
	{"mac", RuleSameMAC, func(n Node) []string { return mapped(n.MACs, identity.NormalizeMAC) }, "a NIC belongs to one machine: fix one of them"},
	{"nodeID", RuleSameNodeID, func(n Node) []string { return []string{n.NodeID} }, "give each node the ID that `talosctl get identity` shows on it"},
	{"interface", RuleSameMAC, func(n Node) []string { return cardMACs(n.Interface) }, ownCardHint},
	{"bond.members", RuleSameMAC, func(n Node) []string { return cardMACs(n.Bond.Members...) }, ownCardHint},
	{"bmc.address", RuleSameBMC, func(n Node) []string { return []string{n.BMC.Key()} }, "fix one of them, or set bmc.system if one BMC serves several systems"},
	{"power", RuleSameOutlet, func(n Node) []string { return []string{n.Power.Key()} }, "an outlet feeds one machine: fix power.parameters of one of them"},
}

const ownCardHint = "a NIC belongs to one machine: give each node its own MAC, or use the NIC's name"

// duplicates reports shared values at every place where they are written.
func duplicates(nodes []Node) Findings {
	var findings Findings
	for _, u := range unique {
		for _, sharing := range groups(nodes, u.values) {
			findings = append(findings, report(sharing, u.field, u.rule, u.hint)...)
		}
	}
	return append(findings, duplicateSerials(nodes)...)
}

// duplicateSerials accepts a serial that the boards of one chassis share, as long as something else
// tells them apart. A serial must not be the boardSerial of another node.
func duplicateSerials(nodes []Node) Findings {
	var findings Findings
	for _, sharing := range groups(nodes, func(n Node) []string { return []string{identity.NormalizeSerial(n.Serial)} }) {
		if toldApart(sharing) {
			continue
		}
		findings = append(findings, report(sharing, "serial", RuleSameSerial, "give each of them boardSerial, uuid, mac or bmc.address, or fix one")...)
	}
	either := func(n Node) []string {
		return mapped([]string{n.Serial, n.BoardSerial}, identity.NormalizeSerial)
	}
	for _, sharing := range groups(nodes, either) {
		findings = append(findings, crossed(sharing)...)
	}
	return findings
}

// crossed reports nodes whose serial is the boardSerial of another node.
func crossed(sharing group) Findings {
	var boards []Node
	for _, n := range sharing.nodes {
		if identity.NormalizeSerial(n.BoardSerial) == sharing.value {
			boards = append(boards, n)
		}
	}
	var findings Findings
	for _, n := range sharing.nodes {
		if identity.NormalizeSerial(n.Serial) != sharing.value {
			continue
		}
		i := slices.IndexFunc(boards, func(other Node) bool { return other.File != n.File })
		if i >= 0 {
			findings = append(findings, n.report(RuleSameBoardSerial, "serial", "a board belongs to one machine: fix one of them",
				"serial %s of %s is the boardSerial of %s (%s)", n.Serial, n.Name, boards[i].Name, boards[i].Origin("boardSerial"))...)
		}
	}
	return findings
}

// toldApart reports whether each node has something of its own. A BMC counts, because it reports
// the values of the board.
func toldApart(sharing group) bool {
	owners := make(map[string]int)
	for _, n := range sharing.nodes {
		for _, v := range ownValues(n) {
			owners[v]++
		}
	}
	return !slices.ContainsFunc(sharing.nodes, func(n Node) bool {
		return n.BMC.Address == "" && !slices.ContainsFunc(ownValues(n), func(v string) bool { return owners[v] == 1 })
	})
}

// ownValues returns the values that only one board has.
func ownValues(n Node) []string {
	var own []string
	if v := identity.NormalizeSerial(n.BoardSerial); v != "" {
		own = append(own, "board "+v)
	}
	if v := identity.NormalizeUUID(n.UUID); v != "" {
		own = append(own, "uuid "+v)
	}
	for _, v := range mapped(n.MACs, identity.NormalizeMAC) {
		own = append(own, "mac "+v)
	}
	return own
}

// group is a value with the nodes that share it.
type group struct {
	value string
	nodes []Node
}

// groups returns the values that several nodes have, sorted.
func groups(nodes []Node, values func(Node) []string) []group {
	first := make(map[string]int, len(nodes))
	shared := make(map[string][]Node)
	for i, n := range nodes {
		vs := values(n)
		slices.Sort(vs)
		for _, v := range slices.Compact(vs) {
			if v == "" {
				continue
			}
			if j, taken := first[v]; !taken {
				first[v] = i
			} else if shared[v] == nil {
				shared[v] = []Node{nodes[j], n}
			} else {
				shared[v] = append(shared[v], n)
			}
		}
	}
	all := make([]group, 0, len(shared))
	for v, ns := range shared {
		all = append(all, group{value: v, nodes: ns})
	}
	slices.SortFunc(all, func(a, b group) int { return strings.Compare(a.value, b.value) })
	return all
}

// report makes a finding for each place with the shared value, and names the other places.
func report(sharing group, field string, rule Rule, hint string) Findings {
	places := make(map[Origin]Node)
	var order []Origin
	for _, n := range sharing.nodes {
		o := n.place(field, sharing.value)
		if _, known := places[o]; !known {
			order = append(order, o)
			places[o] = n
		}
	}
	if len(order) == 1 {
		return Findings{{
			Severity: rule.severity(), Rule: rule, File: order[0].File, Line: order[0].Line, Column: order[0].Column, Field: field, Hint: hint,
			Message: fmt.Sprintf("%s assigns the same value to %s", field, some(names(sharing.nodes))),
		}}
	}
	var findings Findings
	for _, o := range order {
		var others []string
		for _, other := range order {
			if len(others) > mentioned {
				break // it is enough to say that there are more
			}
			if other != o {
				others = append(others, reference(places[other], field, other))
			}
		}
		findings = append(findings, Finding{
			Severity: rule.severity(), Rule: rule, File: o.File, Line: o.Line, Column: o.Column, Field: field, Hint: hint,
			Message: fmt.Sprintf("%s is also used by %s", subject(places[o], field, sharing.value), some(others)),
		})
	}
	return findings
}

// place returns where a node gives the value of a field. A MAC may be in mac or in macs.
func (n Node) place(field, value string) Origin {
	if field == "power" {
		return n.outletOrigin()
	}
	if field == "mac" {
		if l := n.values.leaf("mac"); l == nil || identity.NormalizeMAC(l.value.text) != value {
			return n.Origin("macs")
		}
	}
	return n.Origin(field)
}

// subject returns the field and its value as they are in the file.
func subject(n Node, field, value string) string {
	switch field {
	case "name":
		return "the hostname " + n.Name
	case "ip":
		value = n.IP
	case "serial":
		value = n.Serial
	case "boardSerial":
		value = n.BoardSerial
	case "uuid":
		value = n.UUID
	case "bmc.address":
		value = n.BMC.Address
	}
	return fmt.Sprintf("%s %s of %s", field, wording.Excerpt(strings.TrimSpace(value)), n.Name)
}

// reference names another node with its place.
func reference(n Node, field string, o Origin) string {
	if field == "name" {
		return o.File
	}
	return fmt.Sprintf("%s (%s)", n.Name, o)
}

// mentioned is how many other places a message names.
const mentioned = 3

func some(items []string) string {
	if len(items) > mentioned {
		return strings.Join(items[:mentioned], ", ") + " and more"
	}
	if len(items) == 1 {
		return items[0]
	}
	last := len(items) - 1
	return strings.Join(items[:last], ", ") + " and " + items[last]
}

func mapped(values []string, normalize func(string) string) []string {
	out := make([]string, 0, len(values))
	for _, v := range values {
		out = append(out, normalize(v))
	}
	return out
}

func canonicalIP(v string) string {
	addr, err := netip.ParseAddr(v)
	if err != nil {
		return ""
	}
	return addr.Unmap().String()
}

// Key returns host, port and system of a BMC in a normalised form, or "" without an address.
func (b BMC) Key() string {
	address, err := bmcaddr.Parse(b.Address)
	if err != nil {
		return ""
	}
	return address.CanonicalHost() + " " + address.PortOrDefault() + " " + b.System
}
