package session

import (
	"io"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
)

// LoadInventory reads the whole inventory and prints what is wrong in it. It returns an error if a file has errors
// that concern the command. It does not print findings of the expected rules.
func (a *App) LoadInventory(c settings.File, expected ...inventory.Rule) (*inventory.Tree, error) {
	tree, findings, err := ReadInventory(a, c)
	if err != nil {
		return nil, err
	}

	read := isolation.Inventory{Folder: c.Inventory, Nodes: tree.Nodes, Findings: findings}
	if findings.HasErrors() && read.Allows(a.Rule.Needs, NamedNodes(a, tree)) {
		tolerateErrors(a, read)

		return tree, nil
	}

	a.PrintFindings(slices.DeleteFunc(slices.Clone(findings), func(f inventory.Finding) bool { return slices.Contains(expected, f.Rule) }))
	if findings.HasErrors() {
		return nil, UsageError("the inventory %s has errors: nothing was done", c.Inventory)
	}
	return tree, nil
}

// PrintFindings prints errors and warnings, one on each line.
func (a *App) PrintFindings(findings inventory.Findings) {
	for _, f := range findings {
		if _, isTold := a.Warned.LoadOrStore(f.String(), true); !isTold || f.Rule != inventory.RuleUntested {
			a.SayFinding(a.ErrOut, f)
		}
	}
}

// SayFinding writes a finding on one line. YAML to write, which follows an empty line of the hint, keeps its lines.
func (a *App) SayFinding(w io.Writer, f inventory.Finding) {
	var example string
	f.Hint, example, _ = strings.Cut(f.Hint, "\n\n")
	if Say(w, "%s\n", a.Located(f)); example != "" {
		Say(w, "    %s\n", indented(strings.TrimSuffix(example, "\n")))
	}
}

// Located returns a finding with the path at which an editor opens its file from the current folder.
func (a *App) Located(f inventory.Finding) inventory.Finding {
	if c := a.Loaded.Load(); c != nil && !path.IsAbs(f.File) {
		f.File = path.Join(RootForReports(c.Inventory), f.File)
	}
	return f
}
