package servicecmd

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// followed is the inventory that a daemon follows.
type followed struct {
	session   *session.Session
	src       *source.Source
	settings  *daemonSettings
	inherited allowlist.Allowed
	// git has the newest allowlist, with the inherited permissions.
	git atomic.Pointer[settings.Git]
}

// open makes the source of the daemon's inventory: a folder, or a branch of a git remote.
func (f *followed) open(ctx context.Context, d *daemon.Daemon) (err error) {
	c, log := &f.session.Config, f.session.Log
	f.git.Store(new(c.Serve.Git))
	check, revisions := inventoryCheck(c, f.readAllowlist, log)
	options := source.Options{OnRefusal: d.Refuse, Log: log, Check: check, Revisions: revisions}
	options.OnGeneration = func(g source.Generation) {
		d.Apply(g)
		f.settings.drift(source.Status{Good: g}) // it logs a difference
	}
	if c.Serve.Git.URL == "" {
		f.src, err = source.NewDirectory(source.DirectoryOptions{Options: options, Path: c.Inventory, Former: c.FormerInventory(), Credentials: session.CredentialFiles})
		return err
	}
	system.CreateOwned(c.Checkouts(), 0o700)
	if f.src, err = NewGitSource(c.Serve.Git, c.Checkouts(), options); err != nil {
		return err
	}
	f.inherited = inherited(ctx, f.session, f.src)
	f.useAllowlist(c.Serve.Git.Allow)
	return nil
}

func (f *followed) useAllowlist(allowed allowlist.Allowed) {
	git := f.session.Config.Serve.Git
	git.Allow = allowed.With(f.inherited)
	f.git.Store(&git)
}

// readAllowlist reads the settings file again for each commit, so that allowing a command interrupts no job.
func (f *followed) readAllowlist() (settings.Git, allowlist.Remedy) {
	if f.session.Config.Serve.Git.URL == "" {
		return settings.Git{}, allowlist.Remedy{}
	}
	// A file that is being written may be empty, and would then lift the limits.
	if now, err := f.session.LoadConfig(); err != nil || now.Serve.Git.URL != f.session.Config.Serve.Git.URL {
		f.session.Log.Warn("the previous allowlist stays in use: the settings are invalid, or name another remote", "file", f.settings.file, "error", err)
	} else {
		f.useAllowlist(now.Serve.Git.Allow)
	}
	return *f.git.Load(), f.settings.allowRemedy()
}

// inventoryCheck returns what a daemon checks beyond the node files, and the revisions of the clusters at its last check.
func inventoryCheck(
	c *settings.File, allowlist func() (settings.Git, allowlist.Remedy), log *slog.Logger,
) (check func(string, []inventory.Node) inventory.Findings, revisions func() map[string]int) {
	configs := &machineconfig.Reviewer{Log: log, InstallsOnly: !c.Serve.AutoConfigure}
	checkConfigs := func(folder string, nodes []inventory.Node) inventory.Findings {
		return configs.Check(machineconfig.Source{Inventory: folder, Registry: c.Upgrade.Registry}, nodes)
	}
	checkDrivers := func(_ string, nodes []inventory.Node) inventory.Findings { return c.PowerDrivers.CheckNodes(nodes) }
	return func(folder string, nodes []inventory.Node) inventory.Findings {
		git, remedy := allowlist()
		return session.PolicyOf(git).CheckCommit(remedy, folder, nodes, checkConfigs, hooks.CheckJobs, checkStepFiles, checkDrivers)
	}, configs.Revisions
}

// NewGitSource returns the source that the settings below serve.git describe. It fetches nothing yet.
func NewGitSource(git settings.Git, checkouts string, options source.Options) (*source.Source, error) {
	return source.NewGit(source.GitOptions{
		Options: options, URL: git.URL, Branch: git.Branch, Path: git.Path, Poll: git.Poll, Folder: checkouts,
		TokenEnv: git.TokenEnv, TokenFile: git.TokenFile, CAFile: git.CAFile, KeyFile: git.KeyFile, KnownHosts: git.KnownHosts,
		VerifyKeys: git.VerifyKeys, AllowRewind: git.AllowRewind,
	})
}

// checkStepFiles returns the errors in the files of bootstrap steps. Their programs are left to the plan that needs them, so
// that a chart repository that is down keeps no commit from a daemon.
func checkStepFiles(folder string, nodes []inventory.Node) inventory.Findings {
	return slices.DeleteFunc(install.CheckBootstrap(context.Background(), folder, nodes, true), func(f inventory.Finding) bool { return f.Severity != inventory.Error })
}
