package cli

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

func inventoryValidateCommand(a *app) *cobra.Command {
	var strict bool
	c := &cobra.Command{
		Use:   "validate",
		Short: "Validate all inventory files; exits 2 on errors, 0 with warnings only",
		Long: `validate reads the whole inventory and reports all errors in one pass, with file,
line, column and a suggested fix. It shows at most 100 findings per file. It
also checks the machine configs that the inventory references, and reports which secrets it
had to skip. It warns if a DHCP range in
provision.yaml contains addresses of nodes, BMCs or servers.

For a pipeline, -o sarif prints SARIF 2.1.0, -o github GitHub Actions annotations,
and -o gitlab a code quality report.

Exit status: 0 no errors, possibly warnings; 2 errors, or warnings with --strict.`,
		Example: `  provision inventory validate
  provision inventory validate --strict -o github`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.inventoryValidate(cmd.Context(), strict) },
	}
	c.Flags().BoolVar(&strict, "strict", false, "treat warnings as errors")
	c.Flags().BoolVar(&a.flags.noExec, "no-exec", false, "do not run exec: commands or sops, for untrusted files; warn about what is skipped")
	return c
}

// findingsWriters has a function for each output format.
var findingsWriters = map[string]func(*app, *inventory.Tree, inventory.Findings, inventory.Report) error{
	"table": func(a *app, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
		for _, f := range findings {
			a.sayFinding(a.out, f)
		}
		return tell(a.out, "nodes: %d, errors: %d, warnings: %d\n", len(tree.Nodes), findings.Count(inventory.Error), findings.Count(inventory.Warning))
	},
	"json": printValidation,
	"yaml": printValidation,
	"sarif": func(a *app, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteSARIF(a.out, report)
	},
	"github": func(a *app, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteAnnotations(a.out, report)
	},
	"gitlab": func(a *app, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteCodeQuality(a.out, report)
	},
}

func printValidation(a *app, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
	return a.printJSON(struct {
		Nodes    int                `json:"nodes"`
		Findings inventory.Findings `json:"findings"`
	}{len(tree.Nodes), append(inventory.Findings{}, findings...)})
}

func (a *app) inventoryValidate(ctx context.Context, strict bool) error {
	write := findingsWriters[a.flags.output]
	c, err := a.loadConfig()
	if err != nil {
		return err
	}
	tree, findings, err := a.readInventory(c)
	if err != nil {
		return err
	}
	a.flags.validates = true
	configFindings, err := a.checkMachineConfigs(c, tree.Nodes)
	if err != nil {
		return err
	}
	findings = findings.With(configFindings).With(hooks.CheckJobs(c.Inventory, tree.Nodes)).With(a.checkRanges(c, tree.Nodes))
	stepFindings, err := heard(a, func() inventory.Findings {
		return install.CheckBootstrap(ctx, c.Inventory, tree.Nodes, a.flags.noExec)
	})
	if err != nil {
		return err
	}
	if findings = findings.With(stepFindings); strict {
		findings = findings.Strict()
	}
	if err := write(a, tree, findings, inventory.Report{Tool: "provision", Version: buildVersion(), Root: rootForReports(c.Inventory)}); err != nil {
		return err
	}
	if findings.HasErrors() {
		return &statusError{status: exitUsage}
	}
	return nil
}

// rootForReports returns the folder of the inventory relative to the working directory, which in a CI system is the
// root of the repository. It returns an absolute path if the inventory is elsewhere.
func rootForReports(dir string) string {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return filepath.ToSlash(dir)
	}
	if here, err := os.Getwd(); err == nil {
		if relative, err := filepath.Rel(here, absolute); err == nil && filepath.IsLocal(relative) {
			return filepath.ToSlash(relative)
		}
	}
	return filepath.ToSlash(absolute)
}
