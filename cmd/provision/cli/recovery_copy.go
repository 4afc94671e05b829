package cli

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

func printRecoveryCopy(w io.Writer, dir string) {
	if dir != "" {
		say(w, "\nThe cluster's secrets have a recovery copy in %s\n", dir)
	}
}

// copyEditedSecrets is for every command, because one that leaves its work to a daemon does not read the inventory.
func (a *app) copyEditedSecrets(dir string) {
	if _, isDone := a.warned.LoadOrStore("the edited secrets", true); isDone || a.completing {
		return
	}

	if err := bundlefile.RefreshOthers(dir); err != nil {
		say(a.errOut, "warning: %v\n", err)
	}
}

func (a *app) listSecretsOfSettings() []string {
	if c := a.loaded.Load(); c != nil {
		return c.SecretFiles()
	}

	return nil
}

func (a *app) syncRecoveryCopies(dir string, nodes []inventory.Node) {
	if a.command == nil || a.completing || a.command.Name() == "serve" { // a daemon's secrets are copies already
		return
	}

	created, err := bundlefile.Sync(dir, nodes, a.listSecretsOfSettings()...)
	if err != nil {
		say(a.errOut, "warning: %v\n", err)
	}

	for _, copies := range created {
		say(a.errOut, "wrote a recovery copy of the cluster's secrets to %s\n", copies)
	}
}

// compareRecoveryCopies keeps the copies up to date, and finds the files that they have to bring back.
func (a *app) compareRecoveryCopies(ctx context.Context, dir string, nodes []inventory.Node) {
	a.syncRecoveryCopies(dir, nodes)

	found := bundlefile.FindOutdated(dir, nodes, a.listSecretsOfSettings()...)

	// Old keys make every node look broken, so that cannot wait for the end of a long job.
	for _, o := range found {
		if o.Replaced {
			say(a.errOut, "warning: a rotation on this host has stored newer secrets of %s than %s has. Pull them, or restore their recovery copy:\n",
				o.Cluster, rootForReports(o.Files[0].Path))
			a.printRestore(ctx, o)
		}
	}

	lost := slices.DeleteFunc(found, func(o bundlefile.Outdated) bool { return o.Replaced })
	a.lostSecrets.Store(&lost)
}

// adviseOnLostSecrets follows the errors about the missing files with their remedy.
func (a *app) adviseOnLostSecrets() {
	// A command that only asks the state has not read the inventory, and the files may have gone during a long one.
	known := a.lostSecrets.Load()
	mayLackSome := (known == nil || len(*known) == 0) && !a.completing && !a.flags.noExec

	if c := a.loaded.Load(); c != nil && mayLackSome && bundlefile.LacksFile(c.Inventory) {
		if tree, _, err := inventory.Load(c.Inventory); err == nil {
			a.compareRecoveryCopies(context.Background(), c.Inventory, tree.Nodes)
		}
	}

	lost := a.lostSecrets.Load()
	if lost == nil {
		return
	}

	for _, o := range *lost {
		if exists(o.Files[0].Path) { // this command has written it
			continue
		}

		names := make([]string, len(o.Files))
		for i, f := range o.Files {
			names[i] = rootForReports(f.Path)
		}

		origin := ""
		if o.Origin != "" {
			origin = ", which was made for " + o.Origin
		}

		say(a.errOut, "\nSecrets of %s are missing: %s. Restore them from their recovery copy%s:\n", o.Cluster, strings.Join(names, ", "), origin)
		a.printRestore(context.Background(), o)
	}
}

func (a *app) printRestore(ctx context.Context, o bundlefile.Outdated) {
	for _, command := range o.RestoreCommands(ctx) {
		say(a.errOut, "  %s\n", command)
	}
}
