package session

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// InventoryRead is the inventory that a command has used. Its JSON is stable.
type InventoryRead struct {
	// Source is a folder, or the daemon's remote.
	Source string `json:"source"`
	// Commit is the daemon's commit, or the one that the local folder was checked out from.
	Commit string `json:"commit,omitempty"`
	Daemon bool   `json:"daemon,omitempty"`
	// Unmerged means that the daemon has fetched the commit only to plan it.
	Unmerged bool `json:"unmerged,omitempty"`
}

func (r InventoryRead) String() string {
	switch {
	case r.Daemon && r.Commit != "":
		return fmt.Sprintf("the daemon's, commit %.12s of %s", r.Commit, r.Source)
	case r.Daemon:
		return "the daemon's, directory " + r.Source
	case r.Commit != "":
		return fmt.Sprintf("directory %s, a working copy of commit %.12s", r.Source, r.Commit)
	}
	return "directory " + r.Source
}

// Public is String for a comment, whose readers have no use for the paths of a host.
func (r InventoryRead) Public() string {
	switch {
	case r.Unmerged:
		return fmt.Sprintf("commit %.12s, planned by the daemon", r.Commit)
	case r.Daemon && r.Commit != "":
		return fmt.Sprintf("the daemon's, commit %.12s", r.Commit)
	case r.Daemon:
		return "the daemon's directory"
	case r.Commit != "":
		return fmt.Sprintf("a working copy of commit %.12s", r.Commit)
	}
	return ""
}

// TellFolder says that the command reads the local inventory.
func (s *Session) TellFolder() InventoryRead {
	if commit := s.commit.Load(); commit != nil && commit.err == nil {
		tellDaemonCommit(s.App, commit)
		return InventoryRead{Source: RootForReports(commit.Folder), Commit: commit.hash}
	}
	read := InventoryRead{Source: RootForReports(s.Config.Inventory), Commit: checkout.Head(s.Config.Inventory)}
	Say(s.ErrOut, "inventory: %s\n", read)
	return read
}

// configPaths returns the files and folders from which the machine configs and the bootstrap manifests of a cluster are made.
func configPaths(folder string, tree *inventory.Tree, cluster string) []string {
	paths := map[string]bool{}
	for _, n := range tree.Nodes {
		if n.Cluster != cluster {
			continue
		}
		whole := inventory.Reference{Field: "machineConfig", Written: n.MachineConfig, Origin: n.Origin("machineConfig")}
		bundle := inventory.Reference{Field: "secretsBundle", Written: n.SecretsBundle, Origin: n.Origin("secretsBundle")}
		if file := n.SchematicFile(); file != "" && !filepath.IsAbs(file) {
			paths[filepath.Join(folder, file)] = true
		}
		references := append(slices.Concat(n.Patches(), n.DataReferences()), whole, bundle)
		for _, step := range n.Bootstrap {
			references = append(references, inventory.Reference{Field: "bootstrap", Written: step.Manifests, Origin: n.Origin("bootstrap")})
		}
		for _, r := range references {
			l, err := machineconfig.Source{Inventory: folder}.Locate(n, r)
			if err != nil || r.Written == "" || l.Command != nil {
				continue
			}
			if strings.ContainsAny(filepath.Base(l.Path), "*?[") {
				l.Path = filepath.Dir(l.Path)
			}
			paths[l.Path] = true
		}
	}
	return slices.Collect(maps.Keys(paths))
}
