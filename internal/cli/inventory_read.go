package cli

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/web"
)

// inventoryRead is the inventory that a command has used. Its JSON is stable.
type inventoryRead struct {
	// Source is a folder, or the daemon's remote.
	Source string `json:"source"`
	// Commit is the daemon's commit, or the one that the local folder was checked out from.
	Commit string `json:"commit,omitempty"`
	Daemon bool   `json:"daemon,omitempty"`
	// Unmerged means that the daemon has fetched the commit only to plan it.
	Unmerged bool `json:"unmerged,omitempty"`
}

func (r inventoryRead) String() string {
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

// public is String for a comment, whose readers have no use for the paths of a host.
func (r inventoryRead) public() string {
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

// tellFolder says that the command reads the local inventory.
func (s *session) tellFolder() inventoryRead {
	read := inventoryRead{Source: rootForReports(s.config.Inventory), Commit: checkout.Head(s.config.Inventory)}
	say(s.errOut, "inventory: %s\n", read)
	return read
}

// tellInventory says which inventory a daemon uses, and warns if the person may be looking at another one. A command's own
// daemon uses the local folder, which is only named on request.
func (s *session) tellInventory(ctx context.Context, d client, evenLocal bool) inventoryRead {
	if d.own() {
		if !evenLocal {
			return inventoryRead{}
		}
		return s.tellFolder()
	}
	info, err := d.remote.Inventory(ctx)
	if err != nil {
		s.log.Info("the daemon does not report its inventory", "error", err) // the plan will fail for the same reason, if it matters
		return inventoryRead{}
	}
	read := inventoryRead{Source: info.Source, Daemon: true}
	if info.Commit != nil {
		read.Commit = info.Commit.Hash
	}
	say(s.errOut, "inventory: %s\n", read)
	if info.Refused != nil {
		say(s.errOut, "warning: the daemon is not using its latest inventory: `provision reload` shows why\n")
	}
	if how := s.localDifference(ctx, info); how != "" {
		say(s.errOut, "warning: this command does not use the directory %s, which %s\n", rootForReports(s.config.Inventory), how)
	}
	return read
}

// localDifference says how the local folder differs from a daemon's inventory. It is empty if it does not, or has no such cluster.
func (s *session) localDifference(ctx context.Context, info web.InventoryInfo) string {
	folder, err := filepath.Abs(s.config.Inventory)
	if err != nil {
		return ""
	}
	if info.Commit == nil {
		switch digest, err := (source.DirectoryOptions{Path: folder, Credentials: credentialFiles}).Digest(ctx); {
		case err != nil, digest == info.Generation && folder == info.Source:
			return ""
		case digest == info.Generation:
			return "has the same node files, but may have different patches"
		}
		return "differs from the daemon's"
	}
	tree, _, err := inventory.Load(folder)
	if err != nil || !slices.Contains(tree.Clusters(), s.flags.cluster) {
		return ""
	}
	switch files, err := checkout.Differing(folder, info.Commit.Hash, configPaths(folder, tree, s.flags.cluster)); {
	case err != nil:
		return "may differ from that commit: " + err.Error()
	case len(files) > 1:
		return fmt.Sprintf("differs from that commit in %s and %d more: the daemon only sees what is pushed", files[0], len(files)-1)
	case len(files) == 1:
		return fmt.Sprintf("differs from that commit in %s: the daemon only sees what is pushed", files[0])
	}
	return ""
}

// configPaths returns the files and folders from which the machine configs of a cluster are made.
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
		for _, r := range append(slices.Concat(n.Patches(), n.DataReferences()), whole, bundle) {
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
