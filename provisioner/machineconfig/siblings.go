package machineconfig

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unique"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// traits are the links, documents and keys of a config, without values. Nodes with the same ones share the text, so a
// cluster is compared by its few different sets. The zero value belongs to a node without a config.
type traits struct {
	role string
	// has is one trait a line. deleted are the keys that its patches delete, which it lacks on purpose.
	has, deleted unique.Handle[string]
}

// linkTrait begins the traits of links, which sort first.
const linkTrait = " "

// ownPlaces have several forms with one meaning, and other checks for what they need.
var ownPlaces = slices.Concat(ownNetwork, mainKeys("debug", "persist", "machine.install", "machine.network.nameservers", "machine.time"),
	wholeKinds(unattendedKind, "TimeSyncConfig"), []place{at("ResolverConfig", "nameservers")})

func (c Config) traits(n inventory.Node, parts []part, documents []document) traits {
	if len(parts) == 0 {
		return traits{}
	}
	// A key that a user chooses, and the name of a document, may be secret (I9).
	hidden := func(name string) bool {
		return slices.ContainsFunc(parts, func(p part) bool { return p.protected && bytes.Contains(p.data, []byte(name)) })
	}
	all := append(c.of().facts.links.traits(n), c.sourceTraits(n)...)
	var walk func(id documentID, p place, value *yaml.Node)
	walk = func(id documentID, p place, value *yaml.Node) {
		if within(ownPlaces, p) || len(p.path) > 0 && hidden(p.last()) && !isField(p) {
			return
		}
		if value.Kind != yaml.MappingNode || len(p.path) == 0 && p.kind != mainKind || len(value.Content) == 0 && len(p.path) > 2 {
			all = append(all, keyName(id, p.path))
		}
		for i := 0; value.Kind == yaml.MappingNode && i+1 < len(value.Content); i += 2 {
			walk(id, p.below(value.Content[i].Value), value.Content[i+1])
		}
	}
	for _, d := range documents {
		id := d.id()
		if id.name != "" && hidden(id.name) {
			id.name = hiddenName
		}
		walk(id, place{kind: d.kind}, d.root)
	}
	slices.Sort(all)
	return traits{c.MachineType(), unique.Make(strings.Join(slices.Compact(all), "\n")), unique.Make(strings.Join(deletedBy(parts), "\n"))}
}

// The traits that say where a node has its name and its address from.
const hostnameTrait, staticTrait, dhcpTrait = "a hostname", "a static address", "DHCP instead of a static address"

// sourceTraits is empty unless the patches decide. The inventory gives the same to each node.
func (c Config) sourceTraits(n inventory.Node) (all []string) {
	if n.NetworkFrom != inventory.NetworkFromPatches {
		return nil
	}
	if c.Hostname() != "" {
		all = append(all, linkTrait+hostnameTrait)
	}
	if ip, _ := netip.ParseAddr(n.IP); len(c.of().facts.links.with(ip)) > 0 {
		all = append(all, linkTrait+staticTrait)
	} else if (RunningNode{n, c}).usesDHCP() {
		all = append(all, linkTrait+dhcpTrait)
	}
	return all
}

// isForAnyRole reports whether the first node of a role is expected to have a trait of the other role.
func isForAnyRole(trait string) bool {
	return strings.HasPrefix(trait, linkTrait) || slices.ContainsFunc(driverPlaces, func(p place) bool { return strings.HasPrefix(trait, keyName(documentID{kind: p.kind}, p.path)) })
}

func deletedBy(parts []part) (keys []string) {
	for _, p := range parts {
		if bytes.Contains(p.data, []byte("$patch")) {
			for _, w := range newIngredient(p, public).index().wholes {
				keys = append(keys, keyName(documentID{w.kind, w.name}, w.path))
			}
		}
	}
	return keys
}

// traits names links by what they are, because their names and forms differ. What the inventory says about a node's
// network is its own choice.
func (l *links) traits(n inventory.Node) (all []string) {
	own, _ := n.Network() // the inventory reports an error
	if n.NetworkFrom == inventory.NetworkFromPatches {
		own = inventory.Network{Address: own.Address}
	}
	for _, one := range l.all {
		if one.mtu != "" && one.mtu != strconv.Itoa(int(own.MTU)) {
			all = append(all, linkTrait+"the MTU "+one.mtu)
		}
		name := "the link " + one.name
		if one.vlan != "" {
			name = "the VLAN " + one.vlan
		}
		if !one.virtual || one.vlan == strconv.Itoa(int(own.VLAN)) || own.Bond != nil && one.name == own.Bond.Name {
			continue
		}
		if all = append(all, linkTrait+name); one.dhcp || len(one.addresses) > 0 || slices.ContainsFunc(l.all, func(o link) bool { return o.dhcp && o.name == one.name }) {
			all = append(all, linkTrait+"an address on "+name)
		}
	}
	return all
}

// siblings counts the traits of some nodes.
type siblings struct {
	size, running int // running are those without install: true
	sets          map[unique.Handle[string]]int
}

func (s *siblings) add(m member) {
	if s.size++; !m.node.Install {
		s.running++
	}
	s.sets[m.traits.has]++
}

// usual returns what most of the other nodes have if one lacks it. A single sibling sets a standard only if it is not to be installed.
func (s *siblings) usual() (usual []string) {
	counts := map[string]int{}
	for set, nodes := range s.sets {
		for trait := range strings.SplitSeq(set.Value(), "\n") {
			counts[trait] += nodes
		}
	}
	for _, trait := range slices.Sorted(maps.Keys(counts)) {
		if count := counts[trait]; count < s.size && 2*count > s.size-1 && (count > 1 || s.running > 0) {
			usual = append(usual, trait)
		}
	}
	return usual
}

// unlikeSiblings warns of each node with install: true that lacks what most nodes of its role have. The first node of
// a role is compared with the links and drivers of the others.
func unlikeSiblings(members []member) (findings inventory.Findings) {
	const anyRole = ""
	groups := map[string]*siblings{}
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.traits.role == "" })
	for _, m := range members {
		for _, role := range []string{m.traits.role, anyRole} {
			if groups[role] == nil {
				groups[role] = &siblings{sets: map[unique.Handle[string]]int{}}
			}
			groups[role].add(m)
		}
	}
	usual := map[string][]string{}
	for role, group := range groups {
		usual[role] = group.usual()
	}
	usual[anyRole] = slices.DeleteFunc(usual[anyRole], func(trait string) bool { return !isForAnyRole(trait) })
	for _, m := range members {
		role, others := m.traits.role, "most nodes of its role"
		if groups[role].size == 1 {
			role, others = anyRole, "most nodes of its cluster"
		}
		if !m.node.Install || len(usual[role]) == 0 {
			continue
		}
		if lacks := m.lacks(usual[role]); len(lacks) > 0 {
			findings = append(findings, findingAt(m.node, "", inventory.Warning, inventory.RuleConfigLacks,
				fmt.Sprintf("the machine config of %s is missing settings that %s have: %s", m.node.ID(), others, strings.Join(lacks, ", ")),
				"give it a patch like theirs; if it is meant to differ, set install: false once it is installed"))
		}
	}
	return findings
}

// lacks returns the traits that a node neither has nor deletes. A document stands for its keys.
func (m member) lacks(usual []string) (lacks []string) {
	const most = 12
	has, settled := strings.Split(m.traits.has.Value(), "\n"), strings.Split(m.traits.deleted.Value(), "\n")
	w, _ := m.node.Network() // the inventory reports an error
	chosen := []string{"the MTU " + m.node.MTU, "the VLAN " + m.node.VLAN, "an address on the VLAN " + m.node.VLAN, "the link " + w.Parent(), "an address on the link " + w.Link(), hostnameTrait, staticTrait}
	if m.node.NetworkFrom != "" || m.node.IP == "" {
		chosen = append(chosen, dhcpTrait)
	}
	for _, trait := range usual {
		_, there := slices.BinarySearch(has, trait)
		name := strings.TrimPrefix(trait, linkTrait)
		there = there || m.node.NetworkFrom != inventory.NetworkFromPatches && slices.Contains(chosen, name)
		if !there && !slices.ContainsFunc(settled, func(key string) bool { return strings.HasPrefix(trait+".", key+".") }) {
			lacks, settled = append(lacks, name), append(settled, trait)
		}
	}
	if len(lacks) > most {
		return append(lacks[:most], fmt.Sprintf("and %d more", len(lacks)-most))
	}
	return lacks
}
