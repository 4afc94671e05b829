package machineconfig

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// patchValues has the ids of the values that a patch has for one node. Nodes share the map.
type patchValues struct {
	file string
	ids  map[string]bool
}

// lostValues has, by file, the values that each node seen so far loses.
type lostValues map[string]map[valueID]bool

// overridden warns of each value that no node gets. A value that wins on one node is a default, which others may override.
func (s Source) overridden(members []member) inventory.Findings {
	lost := lostValues{}
	for _, m := range members {
		for _, o := range m.overrides {
			if lost[o.source.file] == nil {
				lost[o.source.file] = map[valueID]bool{}
			}
			lost[o.source.file][o.source] = true
		}
	}
	known := map[string]bool{}
	for _, m := range members {
		if known[m.node.ID()] = m.followed; m.followed && len(lost) > 0 {
			lost.keepLostBy(m)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	tree, _, err := inventory.Load(s.Inventory) // the members may be a selection
	if err != nil || slices.ContainsFunc(tree.Nodes, inventory.Node.Damaged) {
		return nil
	}
	s.dropReadBy(lost, slices.DeleteFunc(tree.Nodes, func(n inventory.Node) bool { return known[n.ID()] || !n.GeneratesConfig() && n.MachineConfig == "" }))
	return lost.findings(members)
}

func (lost lostValues) drop(file string, arrives func(valueID) bool) {
	if maps.DeleteFunc(lost[file], func(v valueID, _ bool) bool { return arrives(v) }); len(lost[file]) == 0 {
		delete(lost, file)
	}
}

// keepLostBy drops the values that a node gets.
func (lost lostValues) keepLostBy(m member) {
	own := make(map[valueID]bool, len(m.overrides))
	for _, o := range m.overrides {
		own[o.source] = true
	}
	for _, p := range m.patches {
		lost.drop(p.file, func(v valueID) bool { return p.ids[v.id] && !own[v] })
	}
	lost.dropFields(m.node, own)
}

func (lost lostValues) dropFields(n inventory.Node, except map[valueID]bool) {
	for _, field := range configFields {
		read := field.id(n)
		lost.drop(read.file, func(v valueID) bool { return v == read && !except[v] })
	}
}

// dropReadBy drops what nodes read whose config is not known: the value may arrive there (I14).
func (s Source) dropReadBy(lost lostValues, nodes []inventory.Node) {
	r, commands := newUsage(s), false
	for _, n := range nodes {
		r.add(member{node: n})
		lost.dropFields(n, nil)
		commands = commands || slices.ContainsFunc(n.Patches(), func(p inventory.Reference) bool { return secret.IsCommand(p.Written) })
	}
	for file := range lost {
		isRead := r.files[file] || r.files[absolute(filepath.Join(s.Inventory, file))]
		lost.drop(file, func(v valueID) bool { return isRead && !v.isField || v.isOutput && commands })
	}
}

// findings returns one warning for the values of a file that one line of another takes away.
func (lost lostValues) findings(members []member) (findings inventory.Findings) {
	var first []override
	winners := map[valueID][]string{}
	for _, m := range members {
		for _, o := range m.overrides {
			if lost[o.source.file][o.source] && winners[o.source] == nil {
				first = append(first, o)
			}
			if lost[o.source.file][o.source] && !slices.Contains(winners[o.source], o.by) {
				winners[o.source] = append(winners[o.source], o.by)
			}
		}
	}
	counts := map[[2]string]int{}
	for _, o := range first {
		counts[[2]string{o.source.file, o.by}]++
	}
	for _, o := range first {
		count := counts[[2]string{o.source.file, o.by}]
		if delete(counts, [2]string{o.source.file, o.by}); count > 0 {
			findings = append(findings, o.finding(count-1, len(winners[o.source])-1))
		}
	}
	return findings
}

func (o override) finding(moreValues, moreWinners int) inventory.Finding {
	f, what, by := o.at, o.key, o.by
	if moreValues > 0 {
		what += fmt.Sprintf(" (and %d more)", moreValues)
	}
	if moreWinners > 0 {
		by += fmt.Sprintf(" (and %d more)", moreWinners)
	}
	f.Message, f.Hint = what+" reaches no node: "+by+" "+o.how, "remove one of the two"
	if o.how == replacesItsSection {
		f.Hint = "Talos does not merge this section: to keep the value, move it into that patch; otherwise remove it"
	}
	if o.source.isField {
		f.Message, f.Hint = what+" reaches no machine config: "+by+" "+o.how, "make the two agree, or remove the value from the patch"
	}
	return f
}
