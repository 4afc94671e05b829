package cli

import (
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
)

func inventoryCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "inventory",
		Short: "Show, validate and generate the inventory",
		Long: `The inventory is a directory of YAML files. Each node has a file, and _defaults.yaml files
hold shared values. These commands do not contact any
machine, except for discover, which queries BMCs.
See ` + wording.ManualURL("inventory.md"),
		Example: `  provision inventory validate
  provision inventory list --cluster k8s-prod`,
	},
		inventoryValidateCommand(a), inventoryShowCommand(a), inventoryListCommand(a), inventorySchemaCommand(a),
		renderCommand(a), discoverCommand(a), importCommand(a),
	)
}

// loadInventory reads the whole inventory and prints what is wrong in it. It returns an error if a file has errors
// that concern the command. It does not print findings of the expected rules.
func (a *app) loadInventory(c settings.File, expected ...inventory.Rule) (*inventory.Tree, error) {
	tree, findings, err := a.readInventory(c)
	if err != nil {
		return nil, err
	}

	read := isolation.Inventory{Folder: c.Inventory, Nodes: tree.Nodes, Findings: findings}
	if findings.HasErrors() && read.Allows(a.rule.needs, a.namedNodes(tree)) {
		a.tolerateErrors(read)

		return tree, nil
	}

	a.printFindings(slices.DeleteFunc(slices.Clone(findings), func(f inventory.Finding) bool { return slices.Contains(expected, f.Rule) }))
	if findings.HasErrors() {
		return nil, usageError("the inventory %s has errors: nothing was done", c.Inventory)
	}
	return tree, nil
}

// printFindings prints errors and warnings, one on each line.
func (a *app) printFindings(findings inventory.Findings) {
	for _, f := range findings {
		if _, isTold := a.warned.LoadOrStore(f.String(), true); !isTold || f.Rule != inventory.RuleUntested {
			a.sayFinding(a.errOut, f)
		}
	}
}

// sayFinding writes a finding on one line. YAML to write, which follows an empty line of the hint, keeps its lines.
func (a *app) sayFinding(w io.Writer, f inventory.Finding) {
	var example string
	f.Hint, example, _ = strings.Cut(f.Hint, "\n\n")
	if say(w, "%s\n", a.located(f)); example != "" {
		say(w, "    %s\n", indented(strings.TrimSuffix(example, "\n")))
	}
}

// located returns a finding with the path at which an editor opens its file from the current folder.
func (a *app) located(f inventory.Finding) inventory.Finding {
	if c := a.loaded.Load(); c != nil && !path.IsAbs(f.File) {
		f.File = path.Join(rootForReports(c.Inventory), f.File)
	}
	return f
}
