package machineconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unique"

	"github.com/talos-provision/provision/inventory"
)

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

// standard is what the nodes of a role are compared with. Its traits are sorted.
type standard struct {
	nodes  string
	traits []string
}

// findMajorities returns what most nodes of each role have. A node that is alone in its role is compared with the links
// and drivers of the others.
func findMajorities(members []member) map[string]standard {
	const anyRole = ""
	groups := map[string]*siblings{}
	for _, m := range members {
		for _, role := range []string{m.traits.role, anyRole} {
			if groups[role] == nil {
				groups[role] = &siblings{sets: map[unique.Handle[string]]int{}}
			}
			groups[role].add(m)
		}
	}
	byRole := map[string]standard{}
	for role, group := range groups {
		if group.size == 1 {
			byRole[role] = standard{"most nodes of its cluster", slices.DeleteFunc(groups[anyRole].usual(), isForOneRole)}
		} else {
			byRole[role] = standard{"most nodes of its role", group.usual()}
		}
	}
	return byRole
}

// findInstalledStandards returns what all installed nodes of each role have, which no number of new nodes outvotes. The
// first workers are compared with the control planes. While all of those have install: true, install: false marks only
// the nodes that are meant to differ, so there is no standard.
func findInstalledStandards(members []member) map[string]standard {
	var forWorkers [][]string
	sets := map[string][][]string{}
	seen := map[[2]string]bool{}
	for _, m := range members {
		role, has := m.traits.role, m.traits.has.Value()
		if m.node.Install || seen[[2]string{role, has}] {
			continue
		}
		seen[[2]string{role, has}] = true
		sets[role] = append(sets[role], strings.Split(has, "\n"))
		if role != "worker" {
			forWorkers = append(forWorkers, m.traits.forWorkers)
		}
	}
	if len(forWorkers) == 0 {
		return nil
	}
	byRole := map[string]standard{"worker": {"the installed control planes", intersectTraits(forWorkers)}}
	for role, ofRole := range sets {
		byRole[role] = standard{"the installed nodes of its role", intersectTraits(ofRole)}
	}
	return byRole
}

func intersectTraits(sets [][]string) []string {
	common := slices.Sorted(slices.Values(sets[0]))
	for _, set := range sets[1:] {
		common = slices.DeleteFunc(common, func(trait string) bool { return !slices.Contains(set, trait) })
	}
	return common
}

// unlikeSiblings warns of each node with install: true that lacks what most nodes of its role have, or all installed ones.
func unlikeSiblings(members []member) (findings inventory.Findings) {
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.traits.role == "" })
	majorities, installed := findMajorities(members), findInstalledStandards(members)
	for _, m := range members {
		if !m.node.Install {
			continue
		}
		if others, lacks := m.compareWith(majorities[m.traits.role], installed[m.traits.role]); len(lacks) > 0 {
			findings = append(findings, findingAt(m.node, "", inventory.Warning, inventory.RuleConfigLacks,
				fmt.Sprintf("the machine config of %s is missing settings that %s have: %s", m.node.ID(), others, strings.Join(lacks, ", ")),
				"give it a patch like theirs; if it is meant to differ, set install: false once it is installed"))
		}
	}
	return findings
}

// compareWith returns what a node lacks, and which nodes have that.
func (m member) compareWith(standards ...standard) (others string, lacks []string) {
	const most = 12
	var nodes []string
	for _, s := range standards {
		more := slices.DeleteFunc(m.lacks(s.traits), func(name string) bool { return slices.Contains(lacks, name) })
		if len(more) > 0 {
			nodes = append(nodes, s.nodes)
			lacks = append(lacks, more...)
		}
	}
	if len(lacks) > most {
		lacks = append(lacks[:most], fmt.Sprintf("and %d more", len(lacks)-most))
	}
	return strings.Join(nodes, " or "), lacks
}

// lacks returns the traits that a node neither has nor has settled. A document stands for its keys, and a list for its entries.
func (m member) lacks(usual []string) (lacks []string) {
	if len(usual) == 0 {
		return nil
	}
	has, settled := strings.Split(m.traits.has.Value(), "\n"), strings.Split(m.traits.settled.Value(), "\n")
	w, _ := m.node.Network() // the inventory reports an error
	chosen := []string{"the MTU " + m.node.MTU, "the VLAN " + m.node.VLAN, "an address on the VLAN " + m.node.VLAN, "the link " + w.Parent(), "an address on the link " + w.Link(), hostnameTrait, staticTrait}
	if m.node.NetworkFrom != "" || m.node.IP == "" {
		chosen = append(chosen, dhcpTrait)
	}
	for _, trait := range usual {
		_, there := slices.BinarySearch(has, trait)
		whole, _, isEntry := strings.Cut(trait, entryMark)
		name := strings.TrimPrefix(whole, linkTrait)
		there = there || m.node.NetworkFrom != inventory.NetworkFromPatches && slices.Contains(chosen, name)
		if there || slices.ContainsFunc(settled, func(key string) bool { return strings.HasPrefix(whole+".", key+".") }) {
			continue
		}
		if isEntry {
			name += " (more entries)"
		}
		lacks, settled = append(lacks, name), append(settled, whole)
	}
	return lacks
}
