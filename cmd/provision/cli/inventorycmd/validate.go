package inventorycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

func inventoryValidateCommand(a *session.App) *cobra.Command {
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
		RunE: func(cmd *cobra.Command, _ []string) error { return inventoryValidate(cmd.Context(), a, strict) },
	}
	c.Flags().BoolVar(&strict, "strict", false, "treat warnings as errors")
	c.Flags().BoolVar(&a.Flags.NoExec, "no-exec", false, "do not run exec: commands or sops, for untrusted files; warn about what is skipped")
	return c
}

// findingsWriters has a function for each output format.
var findingsWriters = map[string]func(*session.App, *inventory.Tree, inventory.Findings, inventory.Report) error{
	"table": func(a *session.App, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
		for _, f := range findings {
			a.SayFinding(a.Out, f)
		}
		return session.Tell(a.Out, "nodes: %d, errors: %d, warnings: %d\n", len(tree.Nodes), findings.Count(inventory.Error), findings.Count(inventory.Warning))
	},
	"json": printValidation,
	"yaml": printValidation,
	"sarif": func(a *session.App, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteSARIF(a.Out, report)
	},
	"github": func(a *session.App, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteAnnotations(a.Out, report)
	},
	"gitlab": func(a *session.App, _ *inventory.Tree, findings inventory.Findings, report inventory.Report) error {
		return findings.WriteCodeQuality(a.Out, report)
	},
}

func printValidation(a *session.App, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
	return a.PrintJSON(struct {
		Nodes    int                `json:"nodes"`
		Findings inventory.Findings `json:"findings"`
	}{len(tree.Nodes), append(inventory.Findings{}, findings...)})
}

func inventoryValidate(ctx context.Context, a *session.App, strict bool) error {
	write := findingsWriters[a.Flags.Output]
	c, err := a.LoadConfig()
	if err != nil {
		return err
	}
	tree, findings, err := session.ReadInventory(a, c)
	if err != nil {
		return err
	}
	a.Flags.Validates = true
	configFindings, err := session.CheckMachineConfigs(a, c, tree.Nodes)
	if err != nil {
		return err
	}
	findings = findings.With(configFindings).With(hooks.CheckJobs(c.Inventory, tree.Nodes)).With(checkRanges(a, c, tree.Nodes))
	stepFindings, err := session.Heard(a, func() inventory.Findings {
		return install.CheckBootstrap(ctx, c.Inventory, tree.Nodes, a.Flags.NoExec)
	})
	if err != nil {
		return err
	}
	if findings = findings.With(stepFindings); strict {
		findings = findings.Strict()
	}
	if err := write(a, tree, findings, inventory.Report{Tool: "provision", Version: session.BuildVersion(), Root: session.RootForReports(c.Inventory)}); err != nil {
		return err
	}
	if findings.HasErrors() {
		return session.ExitWith(session.ExitUsage, "")
	}
	return nil
}
