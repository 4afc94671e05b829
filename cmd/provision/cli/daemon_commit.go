package cli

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

// daemonCommit is the checkout that a daemon on this host uses.
type daemonCommit struct {
	hash, folder string
	// clone is the inventory that the settings name.
	clone string
	git   settings.Git
	// err is why this user cannot read it.
	err error
}

// errCommitUnreadable leaves a command with no inventory that is known to be current.
var errCommitUnreadable = errors.New("cannot read the daemon's checkout of the inventory")

// useDaemonCommit does nothing if the daemon has never run, or if it has no remote.
func (a *app) useDaemonCommit(c *settings.File) {
	if c.Serve.Git.URL == "" || a.rule.rewritesInventory {
		return
	}
	hash, tree, err := source.FindCheckout(c.Checkouts())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	found := &daemonCommit{hash: hash, folder: filepath.Join(tree, filepath.FromSlash(c.Serve.Git.Path)), clone: c.Inventory, git: c.Serve.Git, err: err}
	a.commit.CompareAndSwap(nil, found) // a commit that arrives meanwhile must not split a command
	if commit := a.commit.Load(); commit.err == nil {
		c.Inventory = commit.folder
	}
}

// checkDaemonCommit says which commit a command reads. One that a daemon carries out only needs the names of nodes.
func (a *app) checkDaemonCommit() error {
	commit := a.commit.Load()
	switch {
	case commit == nil, a.rule.daemons:
		return nil
	case commit.err != nil:
		return fmt.Errorf("%w: %w; run this command with sudo, or in an up-to-date clone", errCommitUnreadable, commit.err)
	}
	a.tellDaemonCommit(commit)
	return nil
}

func (a *app) tellDaemonCommit(commit *daemonCommit) {
	if _, told := a.warned.LoadOrStore(commit.hash, true); !told {
		say(a.errOut, "inventory: the daemon's, commit %.12s\n", commit.hash)
	}
}

// findPassword points a BMC at the password file of the commit, if that has one.
func (commit *daemonCommit) findPassword(b inventory.BMC) inventory.BMC {
	if commit == nil || commit.err != nil || b.PasswordFile == "" {
		return b
	}
	repository := policyOf(commit.git).FindRepository(commit.folder)
	b.PasswordFile = cmp.Or(allowlist.Allowed(commit.git.Allow).CommittedPassword(repository, commit.folder, b.PasswordFile), b.PasswordFile)
	return b
}

// findHostFile resolves a relative path in the inventory for a command that has a daemon's settings, and runs in another
// directory than the daemon. The file is then beside those settings, or in the clone that they name.
func (a *app) findHostFile(path string) string {
	c := a.loaded.Load()
	hasDaemonSettings := c != nil && c.Serve.Git.URL != "" && a.rule.followsDaemon()
	if !hasDaemonSettings || !filepath.IsLocal(path) || exists(path) {
		return path
	}
	folders := []string{filepath.Dir(a.configFile())}
	if a.commit.Load() == nil {
		folders = append(folders, filepath.Dir(c.Inventory))
	}
	for _, folder := range folders {
		if found := filepath.Join(folder, path); exists(found) {
			return found
		}
	}
	return path
}

// enterClone lets a command of git work for an operator who has no clone around the working directory.
func (a *app) enterClone(line string) string {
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
func (a *app) resolveDaemonConfig() {
	if a.flags.config == "" || exists(a.flags.config) {
		return
	}
	local, _ := settings.Load(settings.Find(), settings.Overrides{Inventory: a.flags.inventory}) // the command reports its errors
	listed, _ := controllers.ReadDaemons(cmp.Or(findInventoryAbove(), local.Inventory))
	i := slices.IndexFunc(listed, func(d controllers.Daemon) bool { return d.Config == a.flags.config })
	if i < 0 {
		return
	}
	hasNamesake := slices.ContainsFunc(listed[i+1:], func(d controllers.Daemon) bool { return d.Config == a.flags.config })
	a.flags.config = ""
	if len(listed) > 1 && !hasNamesake {
		a.flags.server = cmp.Or(a.flags.server, listed[i].Server)
	}
}
