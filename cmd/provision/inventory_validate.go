package main

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/upgrade/custom"
)

type validateFlags struct {
	format string
	strict bool
}

func inventoryValidateCommand(a *app) *cobra.Command {
	var f validateFlags
	c := &cobra.Command{
		Use:   "validate",
		Short: "Check every file of the inventory; exits 2 on errors, 0 with warnings only",
		Long: `validate reads the whole inventory and reports all errors in one pass, with file,
line, column and what to do. Of a file with many errors, it shows the first hundred. It
also checks the machine configs that the inventory names. It warns if a DHCP range in
provision.yaml contains addresses of nodes, BMCs or servers.

Exit status: 0 no errors, perhaps warnings; 2 errors, or warnings with --strict.`,
		Example: `  provision inventory validate
  provision inventory validate --strict -o github`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return a.inventoryValidate(f) },
	}
	c.Flags().StringVar(&f.format, "format", "", "text, json, sarif (SARIF 2.1.0), github (annotations of GitHub Actions) or gitlab (code quality report); the default is the one of -o, which accepts the same")
	c.Flags().BoolVar(&f.strict, "strict", false, "treat warnings as errors")
	return c
}

// findingsWriters has a function for each output format.
var findingsWriters = map[string]func(*app, *inventory.Tree, inventory.Findings, inventory.Report) error{
	"text": func(a *app, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
		for _, f := range findings {
			say(a.out, "%s\n", f)
		}
		return tell(a.out, "nodes: %d, errors: %d, warnings: %d\n", len(tree.Nodes), findings.Count(inventory.Error), findings.Count(inventory.Warning))
	},
	"json": func(a *app, tree *inventory.Tree, findings inventory.Findings, _ inventory.Report) error {
		return a.printJSON(struct {
			Nodes    int                `json:"nodes"`
			Findings inventory.Findings `json:"findings"`
		}{len(tree.Nodes), append(inventory.Findings{}, findings...)})
	},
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

func (a *app) inventoryValidate(f validateFlags) error {
	flag, format := "--format", f.format
	if format == "" {
		flag, format = "-o", a.flags.output
	}
	if format == "table" {
		format = "text"
	}
	write, known := findingsWriters[format]
	if !known {
		return usageError("%s %s: it can be text, json, sarif, github or gitlab", flag, format)
	}
	c, err := a.loadConfig()
	if err != nil {
		return err
	}
	tree, findings, err := a.readInventory(c)
	if err != nil {
		return err
	}
	configFindings, err := a.checkMachineConfigs(c, tree.Nodes)
	if err != nil {
		return err
	}
	findings = findings.With(configFindings).With(custom.CheckJobs(c.Inventory, tree.Nodes)).With(a.checkRanges(c, tree.Nodes))
	if f.strict {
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
