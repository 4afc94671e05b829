package session

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// CredentialFlags name a file with a credential, in every command that has them.
var CredentialFlags = []string{
	"bmc-password-file", "git-token-file", "identity", "kubeconfig", "password-file", "secrets", "ssh-key", "talosconfig", "token-file",
}

// credentialsOfCall returns the files that the command line and the environment name.
func credentialsOfCall(c *cobra.Command) []string {
	files := []string{os.Getenv("SOPS_AGE_KEY_FILE")}

	for _, name := range CredentialFlags {
		if f := c.Flags().Lookup(name); f != nil && f.Changed {
			files = append(files, f.Value.String())
		}
	}

	return files
}

// credentialsOfNodes returns the files that an inventory names. A template may get its secrets from elsewhere.
func credentialsOfNodes(dir string, nodes []inventory.Node) (files []string) {
	source := machineconfig.Source{Inventory: dir}
	located := map[inventory.Reference]bool{}

	for _, n := range nodes {
		files = append(files, n.BMC.PasswordFile)

		if n.Upgrade != nil {
			for _, check := range n.Upgrade.Checks {
				files = append(files, check.Prometheus.TokenFile)
			}
		}

		for field, written := range map[string]string{"secretsBundle": n.SecretsBundle, "talosconfig": n.Talosconfig, "machineConfig": n.MachineConfig} {
			r := inventory.Reference{Field: field, Written: written, Origin: n.Origin(field)}
			if written == "" || located[r] || slices.Contains([]string{".tmpl", ".tpl"}, filepath.Ext(written)) {
				continue
			}

			located[r] = !strings.Contains(written, "{{")

			if l, err := source.Locate(n, r); err == nil && l.Command == nil {
				files = append(files, l.Path)
			}
		}
	}

	return files
}

// keepReadOutOfGit makes git ignore the credentials that a command reads in the operator's repository (I25).
// It never stops the command, which may be a restore.
func keepReadOutOfGit(ctx context.Context, a *App, files []string) {
	for project, files := range groupByProject(a, files) {
		tracked, untracked := protection.Exposed(ctx, project, files)
		ignoreCredentials(ctx, a, untracked)
		reportTracked(a, project, tracked)
	}
}

// keepPatchesOutOfGit does the same for a new patch with a credential, and names an edited one.
func keepPatchesOutOfGit(ctx context.Context, a *App, dir string, nodes []inventory.Node) {
	if a.Completing {
		return
	}

	uncommitted, isKnown := map[string]bool{}, false
	if top := checkout.Top(dir); top != "" {
		uncommitted, isKnown = protection.ListUncommitted(ctx, top)
	}

	if isKnown && len(uncommitted) == 0 { // that spares listing the patches of a large fleet
		return
	}

	patches := slices.Collect(maps.Keys(bundlefile.FindPatches(dir, nodes)))
	patches = slices.DeleteFunc(patches, func(file string) bool { return isKnown && !uncommitted[file] || !hasCredential(file) })

	for project, files := range groupByProject(a, patches) {
		tracked, untracked := protection.Exposed(ctx, project, files)

		reportAddedCredentials(a, tracked)
		ignoreCredentials(ctx, a, untracked)
	}
}

func hasCredential(patch string) bool {
	content, _ := fileset.Read(patch) // whoever needs it reports that

	return canonical.HasCredential(content)
}

// reportAddedCredentials is for tracked patches, which no line in .gitignore can protect.
func reportAddedCredentials(a *App, edited []string) {
	for _, file := range edited {
		if _, committed := checkout.Committed(file); !canonical.HasCredential(committed) {
			Say(a.ErrOut, "warning: your next commit would have a credential in plain text, in %s. "+
				"Move it to a new patch, which is then kept out of git, or encrypt the file with sops.\n", RootForReports(file))
		}
	}
}

// groupByProject returns the resolved paths of those files that are in the operator's repository, and are new to this command.
func groupByProject(a *App, files []string) map[string][]string {
	if a.Completing || a.Flags.NoExec {
		return nil
	}

	byProject := map[string][]string{}

	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		if file == "" || file == "-" {
			continue
		}

		file = checkout.Resolved(file)
		if _, seen := a.Warned.LoadOrStore("git has "+file, true); !seen {
			project := projectOf(a, file)
			byProject[project] = append(byProject[project], file)
		}
	}

	delete(byProject, "")

	return byProject
}

// projectOf returns the top of the operator's repository if a file is in it, or "". Until `git init`, that is the
// current directory. Other repositories, such as one of dotfiles, are not ours to edit.
func projectOf(a *App, file string) string {
	if top := checkout.Top(filepath.Dir(file)); top != "" {
		if top == checkout.Top(".") || top == checkout.Top(filepath.Dir(a.ConfigFile())) {
			return top
		}

		return ""
	}

	here := checkout.Resolved(".")
	below, _ := filepath.Rel(here, file) // both are absolute

	if filepath.Dir(file) == here || filepath.IsLocal(below) && Exists("provision.yaml") {
		return here
	}

	return ""
}

func ignoreCredentials(ctx context.Context, a *App, files []string) {
	var added []string

	for _, file := range files {
		err := gitignore.Add(filepath.Dir(file), filepath.Base(file))

		switch {
		case machineconfig.GitIgnores(file):
			protection.Exclude(ctx, file)

			added = append(added, RootForReports(file))
		case checkout.Top(filepath.Dir(file)) == "": // nothing can commit it yet, and a service cannot write there
		case err != nil:
			Say(a.ErrOut, "warning: %v\n", err)
		default:
			Say(a.ErrOut, "warning: %s has secrets in plain text, and a line with ! in .gitignore lets git take it\n", RootForReports(file))
		}
	}

	if len(added) > 0 {
		Say(a.ErrOut, "added to .gitignore, because of secrets in plain text: %s\n", strings.Join(added, ", "))
		Say(a.ErrOut, "To commit such a file, encrypt it: %s\n", EncryptingURL())
	}
}

// EncryptingURL returns the address of the manual's section on encrypting a file.
func EncryptingURL() string { return wording.ManualURL("secrets.md#encrypt-another-file") }

func reportTracked(a *App, project string, files []string) {
	if len(files) == 0 {
		return
	}

	names := make([]string, len(files))
	for i, file := range files {
		names[i], _ = filepath.Rel(project, file) // it is in the project
	}

	Say(a.ErrOut, "warning: secrets are tracked in plain text. Replace those that were pushed. "+
		"Encrypt the files with sops, or take them out of git:\n")
	Say(a.ErrOut, "  %s\n  %s\n", protection.UntrackCommand(project, names...), gitignore.AddCommand(project, names...))
}
