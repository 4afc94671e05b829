package session

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

// copyEditedSecrets is for every command, because one that leaves its work to a daemon does not read the inventory.
func copyEditedSecrets(a *App, dir string) {
	if _, isDone := a.Warned.LoadOrStore("the edited secrets", true); isDone || a.Completing {
		return
	}

	if err := bundlefile.RefreshOthers(dir); err != nil {
		Say(a.ErrOut, "warning: %v\n", err)
	}
}

func listSecretsOfSettings(a *App) []string {
	if c := a.Loaded.Load(); c != nil {
		return c.SecretFiles()
	}

	return nil
}

// SyncRecoveryCopies updates the recovery copies of the nodes' cluster secrets. A failure is only a warning.
func SyncRecoveryCopies(a *App, dir string, nodes []inventory.Node) {
	if a.command == nil || a.Completing || a.command.Name() == "serve" { // a daemon's secrets are copies already
		return
	}

	created, err := bundlefile.Sync(dir, nodes, listSecretsOfSettings(a)...)
	if err != nil {
		Say(a.ErrOut, "warning: %v\n", err)
	}

	for _, copies := range created {
		Say(a.ErrOut, "wrote a recovery copy of the cluster's secrets to %s\n", copies)
	}
}

// CompareRecoveryCopies keeps the copies up to date, and finds the files that they have to bring back.
func CompareRecoveryCopies(ctx context.Context, a *App, dir string, nodes []inventory.Node) {
	SyncRecoveryCopies(a, dir, nodes)

	found := bundlefile.FindOutdated(dir, nodes, listSecretsOfSettings(a)...)

	// Old keys make every node look broken, so that cannot wait for the end of a long job.
	for _, o := range found {
		if o.Replaced {
			Say(a.ErrOut, "warning: a rotation on this host has stored newer secrets of %s than %s has. Pull them, or restore their recovery copy:\n",
				o.Cluster, RootForReports(o.Files[0].Path))
			printRestore(ctx, a, o)
		}
	}

	lost := slices.DeleteFunc(found, func(o bundlefile.Outdated) bool { return o.Replaced })
	a.lostSecrets.Store(&lost)
}

// adviseOnLostSecrets follows the errors about the missing files with their remedy.
func adviseOnLostSecrets(a *App) {
	// A command that only asks the state has not read the inventory, and the files may have gone during a long one.
	known := a.lostSecrets.Load()
	mayLackSome := (known == nil || len(*known) == 0) && !a.Completing && !a.Flags.NoExec

	if c := a.Loaded.Load(); c != nil && mayLackSome && bundlefile.LacksFile(c.Inventory) {
		if tree, _, err := inventory.Load(c.Inventory); err == nil {
			CompareRecoveryCopies(context.Background(), a, c.Inventory, tree.Nodes)
		}
	}

	lost := a.lostSecrets.Load()
	if lost == nil {
		return
	}

	for _, o := range *lost {
		if Exists(o.Files[0].Path) { // this command has written it
			continue
		}

		names := make([]string, len(o.Files))
		for i, f := range o.Files {
			names[i] = RootForReports(f.Path)
		}

		origin := ""
		if o.Origin != "" {
			origin = ", which was made for " + o.Origin
		}

		Say(a.ErrOut, "\nSecrets of %s are missing: %s. Restore them from their recovery copy%s:\n", o.Cluster, strings.Join(names, ", "), origin)
		printRestore(context.Background(), a, o)
	}
}

func printRestore(ctx context.Context, a *App, o bundlefile.Outdated) {
	for _, command := range o.RestoreCommands(ctx) {
		Say(a.ErrOut, "  %s\n", command)
	}
}
