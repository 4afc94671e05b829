package main

import (
	"context"
	"log/slog"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/internal/reach"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/upgrade/custom"
)

// followed is the inventory that a daemon follows.
type followed struct {
	session *session
	src     *source.Source
	git     settings.Git // with the inherited permissions
}

// open makes the source of the daemon's inventory: a folder, or a branch of a git remote.
func (f *followed) open(ctx context.Context, d *daemon.Daemon) (err error) {
	c, log := &f.session.config, f.session.log
	f.git = c.Serve.Git
	options := source.Options{OnGeneration: d.Apply, OnRefusal: d.Refuse, Log: log, Check: inventoryCheck(c.Serve, &f.git, log)}
	if f.git.URL == "" {
		f.src, err = source.NewDirectory(source.DirectoryOptions{Options: options, Path: c.Inventory, Former: c.FormerInventory()})
		return err
	}
	if f.src, err = newGitSource(f.git, c.Checkouts(), options); err != nil {
		return err
	}
	f.git.Allow = reach.Allowed(f.git.Allow).With(f.session.inherited(ctx, f.src))
	return nil
}

// inventoryCheck returns what a daemon checks beyond the node files.
func inventoryCheck(c settings.Serve, g *settings.Git, log *slog.Logger) func(string, []inventory.Node) inventory.Findings {
	configs := &machineconfig.Reviewer{Log: log, InstallsOnly: !c.AutoConfigure}
	return func(folder string, nodes []inventory.Node) inventory.Findings {
		if refused := checkReach(*g, folder, nodes); len(refused) > 0 {
			return refused // the other checks would read the files
		}
		return slices.Concat(configs.Check(machineconfig.Source{Inventory: folder}, nodes), custom.CheckJobs(folder, nodes), checkStepFiles(folder, nodes))
	}
}

func newGitSource(git settings.Git, checkouts string, options source.Options) (*source.Source, error) {
	return source.NewGit(source.GitOptions{
		Options: options, URL: git.URL, Branch: git.Branch, Path: git.Path, Poll: git.Poll, Folder: checkouts,
		TokenEnv: git.TokenEnv, TokenFile: git.TokenFile, CAFile: git.CAFile, KeyFile: git.KeyFile, KnownHosts: git.KnownHosts,
		VerifyKeys: git.VerifyKeys, AllowRewind: git.AllowRewind,
	})
}
