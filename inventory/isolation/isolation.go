// Package isolation decides which work can go on although an inventory has errors. It never takes a node out of the
// inventory, so one with a broken file still counts for ambiguity (I1), and does not look deleted (I20).
package isolation

import (
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// Need is the part of the inventory that some work relies on.
type Need int

// The needs, the largest first.
const (
	// Everything is for work on all clusters, and for work that assigns addresses or edits files that clusters may share.
	Everything Need = iota
	// Clusters is every value of every node in the clusters of the selected nodes.
	Clusters
	// Running is like Clusters, but the Talos version may be unsupported, because the work installs nothing.
	Running
	// Machines is the identity and the BMC of the selected nodes.
	Machines
)

// Inventory is the result of loading a folder.
type Inventory struct {
	Folder   string
	Nodes    []inventory.Node
	Findings inventory.Findings
}

// Allows reports whether no error concerns what some work needs of the selected nodes.
func (i Inventory) Allows(need Need, selected []inventory.Node) bool {
	if !i.Findings.HasErrors() {
		return true
	}
	if need == Everything || len(selected) == 0 {
		return false
	}

	if need != Machines {
		selected = i.withSiblings(selected)
	}
	if slices.ContainsFunc(selected, need.lacksValuesOf) {
		return false
	}

	return !slices.ContainsFunc(i.Findings, func(f inventory.Finding) bool {
		return f.Severity == inventory.Error && i.stops(f, need, selected)
	})
}

// stops reports whether one error concerns the work.
func (i Inventory) stops(f inventory.Finding, need Need, selected []inventory.Node) bool {
	readers := filter(i.Nodes, func(n inventory.Node) bool { return reads(n, f.File) })
	if mayHideNodes(f, readers) {
		return true
	}

	isRead := slices.ContainsFunc(selected, func(n inventory.Node) bool { return reads(n, f.File) })
	if isRead && !need.tolerates(f) {
		return true
	}

	if slices.ContainsFunc(selected, func(n inventory.Node) bool { return isOtherParty(n, f, readers) }) {
		return true
	}

	isPartlyRead := f.Field == "" || slices.ContainsFunc(readers, inventory.Node.Damaged)
	if !isPartlyRead || sparesMachine(f) {
		return false
	}

	return i.mayConcern(f.File, readers, selected)
}

func (need Need) tolerates(f inventory.Finding) bool {
	switch need {
	case Machines:
		return sparesMachine(f)
	case Running:
		return f.Rule == inventory.RuleUnsupported
	default:
		return false
	}
}

// lacksValuesOf covers the errors that no finding ties to a node: those in its schematic file, and those of its outlet,
// which is only checked if all its files could be read.
func (need Need) lacksValuesOf(n inventory.Node) bool {
	return n.Damaged() && (need != Machines || n.Power.Driver != "")
}

func (i Inventory) withSiblings(selected []inventory.Node) []inventory.Node {
	clusters := (&inventory.Tree{Nodes: selected}).Clusters()

	return filter(i.Nodes, func(n inventory.Node) bool { return slices.Contains(clusters, n.Cluster) })
}

// reads reports whether a node gets values from a file.
func reads(n inventory.Node, file string) bool {
	folder, name := path.Split(file)
	if name == "_defaults.yaml" || name == "_defaults.yml" {
		return strings.HasPrefix(n.File, folder)
	}

	return file == n.File || file == n.SchematicFile()
}

func filter(nodes []inventory.Node, keeps func(inventory.Node) bool) (kept []inventory.Node) {
	for _, n := range nodes {
		if keeps(n) {
			kept = append(kept, n)
		}
	}

	return kept
}
