package main

import (
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/internal/reach"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/upgrade/custom"
)

// inventorySource returns the source of the daemon's inventory: a folder, or a branch of a git remote.
func (s *session) inventorySource(d *daemon.Daemon) (*source.Source, error) {
	configs := &machineconfig.Reviewer{Log: s.log, InstallsOnly: !s.config.Serve.AutoConfigure}
	options := source.Options{
		OnGeneration: d.Apply, OnRefusal: d.Refuse, Log: s.log,
		Check: func(folder string, nodes []inventory.Node) inventory.Findings {
			if refused := checkReach(s.config.Serve.Git, folder, nodes); len(refused) > 0 {
				return refused // the other checks would read the files
			}
			return append(configs.Check(machineconfig.Source{Inventory: folder}, nodes), custom.CheckJobs(folder, nodes)...)
		},
	}
	git := s.config.Serve.Git
	if git.URL == "" {
		return source.NewDirectory(source.DirectoryOptions{Options: options, Path: s.config.Inventory, Former: s.config.FormerInventory()})
	}
	return source.NewGit(source.GitOptions{
		Options: options, URL: git.URL, Branch: git.Branch, Path: git.Path, Poll: git.Poll, Folder: s.config.Checkouts(),
		TokenEnv: git.TokenEnv, TokenFile: git.TokenFile, CAFile: git.CAFile, KeyFile: git.KeyFile, KnownHosts: git.KnownHosts,
		VerifyKeys: git.VerifyKeys, AllowRewind: git.AllowRewind,
	})
}

// checkReach returns what a commit names on this host without permission. folder is its inventory.
func checkReach(g settings.Git, folder string, nodes []inventory.Node) inventory.Findings {
	switch {
	case g.URL == "":
		return nil
	case len(g.VerifyKeys) > 0:
		return reach.Allowed(g.Allow).Misdirected(nodes)
	}
	repository := strings.TrimSuffix(folder, filepath.Join("/", g.Path))
	return reach.Allowed(g.Allow).Refusals(repository, folder, nodes)
}
