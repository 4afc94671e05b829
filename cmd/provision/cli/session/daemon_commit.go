package session

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// This file is for commands that get the settings of a daemon which follows git. Those name the clone in which they were
// generated. Nobody pulls that clone, so the daemon's own checkout takes its place (I26).

// DaemonCommit is the checkout that a daemon on this host uses.
type DaemonCommit struct {
	hash, Folder string
	// clone is the inventory that the settings name.
	clone string
	Git   settings.Git
	// err is why this user cannot read it.
	err error
}

// ErrCommitUnreadable leaves a command with no inventory that is known to be current.
var ErrCommitUnreadable = errors.New("cannot read the daemon's checkout of the inventory")

// useDaemonCommit does nothing if the daemon has never run, or if it has no remote.
func useDaemonCommit(a *App, c *settings.File) {
	if c.Serve.Git.URL == "" || a.Rule.rewritesInventory {
		return
	}
	hash, tree, err := source.FindCheckout(c.Checkouts())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	found := &DaemonCommit{hash: hash, Folder: filepath.Join(tree, filepath.FromSlash(c.Serve.Git.Path)), clone: c.Inventory, Git: c.Serve.Git, err: err}
	a.commit.CompareAndSwap(nil, found) // a commit that arrives meanwhile must not split a command
	if commit := a.commit.Load(); commit.err == nil {
		c.Inventory = commit.Folder
	}
}

// checkDaemonCommit says which commit a command reads. One that a daemon carries out only needs the names of nodes.
func checkDaemonCommit(a *App) error {
	commit := a.commit.Load()
	switch {
	case commit == nil, a.Rule.Daemons:
		return nil
	case commit.err != nil:
		return fmt.Errorf("%w: %w; run this command with sudo, or in an up-to-date clone", ErrCommitUnreadable, commit.err)
	}
	tellDaemonCommit(a, commit)
	return nil
}

func tellDaemonCommit(a *App, commit *DaemonCommit) {
	if _, told := a.Warned.LoadOrStore(commit.hash, true); !told {
		Say(a.ErrOut, "inventory: the daemon's, commit %.12s\n", commit.hash)
	}
}

// FindPassword points a BMC at the password file of the commit, if that has one.
func (commit *DaemonCommit) FindPassword(b inventory.BMC) inventory.BMC {
	if commit == nil || commit.err != nil || b.PasswordFile == "" {
		return b
	}
	repository := PolicyOf(commit.Git).FindRepository(commit.Folder)
	b.PasswordFile = cmp.Or(allowlist.Allowed(commit.Git.Allow).CommittedPassword(repository, commit.Folder, b.PasswordFile), b.PasswordFile)
	return b
}

// FindHostFile resolves a relative path in the inventory for a command that has a daemon's settings, and runs in another
// directory than the daemon. The file is then beside those settings, or in the clone that they name.
func FindHostFile(a *App, path string) string {
	c := a.Loaded.Load()
	hasDaemonSettings := c != nil && c.Serve.Git.URL != "" && a.Rule.followsDaemon()
	if !hasDaemonSettings || !filepath.IsLocal(path) || Exists(path) {
		return path
	}
	folders := []string{filepath.Dir(a.ConfigFile())}
	if a.commit.Load() == nil {
		folders = append(folders, filepath.Dir(c.Inventory))
	}
	for _, folder := range folders {
		if found := filepath.Join(folder, path); Exists(found) {
			return found
		}
	}
	return path
}

// enterClone lets a command of git work for an operator who has no clone around the working directory.
func enterClone(a *App, line string) string {
	commit := a.commit.Load()
	if commit == nil {
		return line
	}
	top := checkout.Top(commit.clone)
	if top == "" {
		return line + "\n  Run that in a clone of the inventory."
	}
	return wording.Command("cd", top) + " && " + line
}

// resolveDaemonConfig lets a command from the dashboard work in a clone on another host, where its --config does not exist.
// The path then selects the daemon that the clone lists with it.
func resolveDaemonConfig(a *App) {
	if a.Flags.Config == "" || Exists(a.Flags.Config) {
		return
	}
	local, _ := settings.Load(settings.Find(), settings.Overrides{Inventory: a.Flags.Inventory}) // the command reports its errors
	listed, _ := controllers.ReadDaemons(cmp.Or(findInventoryAbove(), local.Inventory))
	i := slices.IndexFunc(listed, func(d controllers.Daemon) bool { return d.Config == a.Flags.Config })
	if i < 0 {
		return
	}
	hasNamesake := slices.ContainsFunc(listed[i+1:], func(d controllers.Daemon) bool { return d.Config == a.Flags.Config })
	a.Flags.Config = ""
	if len(listed) > 1 && !hasNamesake {
		a.Flags.Server = cmp.Or(a.Flags.Server, listed[i].Server)
	}
}
