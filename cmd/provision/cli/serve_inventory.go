package cli

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// followed is the inventory that a daemon follows.
type followed struct {
	session   *session
	src       *source.Source
	settings  *daemonSettings
	inherited allowlist.Allowed
	// git has the newest allowlist, with the inherited permissions.
	git atomic.Pointer[settings.Git]
}

// open makes the source of the daemon's inventory: a folder, or a branch of a git remote.
func (f *followed) open(ctx context.Context, d *daemon.Daemon) (err error) {
	c, log := &f.session.config, f.session.log
	f.git.Store(new(c.Serve.Git))
	options := source.Options{OnRefusal: d.Refuse, Log: log, Check: inventoryCheck(c, f.readAllowlist, log)}
	options.OnGeneration = func(g source.Generation) {
		d.Apply(g)
		f.settings.drift(source.Status{Good: g}) // it logs a difference
	}
	if c.Serve.Git.URL == "" {
		f.src, err = source.NewDirectory(source.DirectoryOptions{Options: options, Path: c.Inventory, Former: c.FormerInventory(), Credentials: credentialFiles})
		return err
	}
	system.CreateOwned(c.Checkouts(), 0o700)
	if f.src, err = NewGitSource(c.Serve.Git, c.Checkouts(), options); err != nil {
		return err
	}
	f.inherited = f.session.inherited(ctx, f.src)
	f.useAllowlist(c.Serve.Git.Allow)
	return nil
}

// credentialFiles returns the secrets bundles and the talosconfigs that some nodes name, each once.
func credentialFiles(folder string, nodes []inventory.Node) (files []string) {
	seen := map[string]bool{}
	for _, n := range nodes {
		for _, r := range []inventory.Reference{{Field: "secretsBundle", Written: n.SecretsBundle}, {Field: "talosconfig", Written: n.Talosconfig}} {
			if r.Origin = n.Origin(r.Field); r.Written == "" {
				continue
			}
			if l, err := (machineconfig.Source{Inventory: folder}).Locate(n, r); err == nil && l.Command == nil && !seen[l.Path] {
				seen[l.Path], files = true, append(files, l.Path)
			}
		}
	}
	return files
}

func (f *followed) useAllowlist(allowed allowlist.Allowed) {
	git := f.session.config.Serve.Git
	git.Allow = allowed.With(f.inherited)
	f.git.Store(&git)
}

// readAllowlist reads the settings file again for each commit, so that allowing a command interrupts no job.
func (f *followed) readAllowlist() (settings.Git, allowlist.Remedy) {
	if f.session.config.Serve.Git.URL == "" {
		return settings.Git{}, allowlist.Remedy{}
	}
	// A file that is being written may be empty, and would then lift the limits.
	if now, err := f.session.loadConfig(); err != nil || now.Serve.Git.URL != f.session.config.Serve.Git.URL {
		f.session.log.Warn("the previous allowlist stays in use: the settings are invalid, or name another remote", "file", f.settings.file, "error", err)
	} else {
		f.useAllowlist(now.Serve.Git.Allow)
	}
	return *f.git.Load(), f.settings.allowRemedy()
}

// inventoryCheck returns what a daemon checks beyond the node files.
func inventoryCheck(c *settings.File, allowlist func() (settings.Git, allowlist.Remedy), log *slog.Logger) func(string, []inventory.Node) inventory.Findings {
	configs := &machineconfig.Reviewer{Log: log, InstallsOnly: !c.Serve.AutoConfigure}
	checkConfigs := func(folder string, nodes []inventory.Node) inventory.Findings {
		return configs.Check(machineconfig.Source{Inventory: folder}, nodes)
	}
	checkDrivers := func(_ string, nodes []inventory.Node) inventory.Findings { return c.PowerDrivers.CheckNodes(nodes) }
	return func(folder string, nodes []inventory.Node) inventory.Findings {
		git, remedy := allowlist()
		return policyOf(git).CheckCommit(remedy, folder, nodes, checkConfigs, hooks.CheckJobs, checkStepFiles, checkDrivers)
	}
}

// NewGitSource returns the source that the settings below serve.git describe. It fetches nothing yet.
func NewGitSource(git settings.Git, checkouts string, options source.Options) (*source.Source, error) {
	return source.NewGit(source.GitOptions{
		Options: options, URL: git.URL, Branch: git.Branch, Path: git.Path, Poll: git.Poll, Folder: checkouts,
		TokenEnv: git.TokenEnv, TokenFile: git.TokenFile, CAFile: git.CAFile, KeyFile: git.KeyFile, KnownHosts: git.KnownHosts,
		VerifyKeys: git.VerifyKeys, AllowRewind: git.AllowRewind,
	})
}
