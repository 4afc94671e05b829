package migrate

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// fileFor returns the file in which a field of a node changes: where it is set, unless another cluster gets it from there too.
func (c *cluster) fileFor(n *node, field string) string {
	origin := n.Origin(field).File
	isOwn := func(folder string) bool {
		return !slices.ContainsFunc(c.Nodes, func(other inventory.Node) bool {
			return other.Cluster != c.Cluster && (folder == "." || strings.HasPrefix(other.File, folder+"/"))
		})
	}
	if origin == n.File || origin != "" && isOwn(path.Dir(origin)) {
		return origin
	}
	folders := strings.Split(path.Dir(n.File), "/")
	for i := range folders {
		if folder := path.Join(folders[:i+1]...); isOwn(folder) {
			if _, err := os.Stat(filepath.Join(c.Inventory, folder, "_defaults.yml")); err == nil {
				return path.Join(folder, "_defaults.yml")
			}
			return path.Join(folder, "_defaults.yaml")
		}
	}
	return n.File
}

// inventoryChanges returns the edits that give the nodes their new contract, and what else the attempt assumes.
func (a *attempt) inventoryChanges() ([]discovery.Change, error) {
	fields := map[string][]discovery.Field{}
	set := func(file, name string, values ...string) {
		if !slices.ContainsFunc(fields[file], func(f discovery.Field) bool { return f.Name == name }) {
			fields[file] = append(fields[file], discovery.Field{Name: name, Values: values})
		}
	}
	usesFolder := slices.ContainsFunc(slices.Collect(maps.Keys(a.added)), func(path string) bool { return filepath.Dir(filepath.Dir(path)) == a.addedFolder() })
	for _, n := range a.nodes {
		if n.isMadeUp() && a.fileFor(n, "versionContract") == n.File {
			continue
		}
		next := a.migrated(n)
		if next.VersionContract != n.VersionContract {
			set(a.fileFor(n, "versionContract"), "versionContract", next.VersionContract)
		}
		if field := "legacySections"; !slices.Equal(next.LegacySections, n.LegacySections) {
			if n.Origin(field).File == "" {
				field = "versionContract"
			}
			set(a.fileFor(n, field), "legacySections", next.LegacySections...)
		}
		if len(n.slots) > 0 && n.slots[0].added && usesFolder {
			file := a.fileFor(n, "configPatches")
			list, err := a.withAddedFolder(n, file)
			if err != nil {
				return nil, err
			}
			set(file, "configPatches", list...)
		}
		for _, s := range n.slots {
			if a.isUnlisted(n, s) {
				set(s.reference.Origin.File, s.reference.Field, a.remainingPaths(n, s.reference)...)
			}
		}
	}
	changes := make([]discovery.Change, 0, len(fields))
	for _, file := range slices.Sorted(maps.Keys(fields)) {
		change, err := discovery.SetFields(a.Inventory, file, fields[file])
		if err != nil {
			return nil, refuse("%v", err)
		}
		changes = append(changes, change)
	}
	return changes, a.checkInventory(changes)
}

// remainingReferences returns those of a node's references that stay in the inventory.
func (a *attempt) remainingReferences(n *node) (references []inventory.Reference) {
	for _, s := range n.slots {
		if !s.added && !a.isUnlisted(n, s) {
			references = append(references, s.reference)
		}
	}
	return references
}

// remainingPaths returns what stays of the list that has a reference.
func (a *attempt) remainingPaths(n *node, removed inventory.Reference) (list []string) {
	for _, r := range a.remainingReferences(n) {
		if r.Origin == removed.Origin {
			list = append(list, r.Written)
		}
	}
	return list
}

// withAddedFolder returns the configPatches for a file. They replace all patches from the files above it, so it repeats those.
func (a *attempt) withAddedFolder(n *node, file string) ([]string, error) {
	folder, err := layout.RelativePath(filepath.Join(a.Inventory, filepath.Dir(file)), a.addedFolder())
	list := []string{filepath.ToSlash(folder) + "/{{ .labels.role }}/"}
	for _, r := range a.remainingReferences(n) {
		from := path.Dir(r.Origin.File)
		if r.Field != "configPatches" && (r.Origin.File == file || r.Origin.File == n.File || len(from) > len(path.Dir(file)) && from != ".") {
			continue
		}
		written, errPath := filepath.Rel(path.Dir(file), path.Join(from, r.Written))
		switch {
		case errPath != nil || from == path.Dir(file) || path.IsAbs(r.Written) || secret.IsCommand(r.Written):
			written = r.Written
		case strings.HasSuffix(r.Written, "/"):
			written += "/"
		}
		list = append(list, written)
	}
	return list, err
}

// checkInventory makes sure that the edits reach the nodes of the cluster, and no others.
func (a *attempt) checkInventory(changes []discovery.Change) error {
	if len(changes) == 0 {
		return nil
	}
	tree, findings, err := discovery.Load(a.Inventory, changes)
	if err != nil {
		return fmt.Errorf("load the migrated inventory: %w", err)
	}
	if i := slices.IndexFunc(findings, func(f inventory.Finding) bool { return f.Severity == inventory.Error }); i >= 0 {
		return refuse("the inventory would be invalid: %s", findings[i])
	}
	want := map[string]inventory.Node{}
	for _, n := range a.Nodes {
		want[n.ID()] = n
	}
	for _, n := range a.realNodes() {
		want[n.ID()] = a.migrated(n)
	}
	for _, got := range tree.Nodes {
		n := want[got.ID()]
		differs := got.VersionContract != n.VersionContract || !slices.Equal(got.LegacySections, n.LegacySections)
		if n.GeneratesConfig() && differs || n.Cluster != a.Cluster && !slices.Equal(got.ConfigPatches, n.ConfigPatches) {
			return refuse("%s would get other values than intended from %s: set versionContract and configPatches in a file of its cluster", n.ID(), got.Origin("versionContract").File)
		}
	}
	return nil
}
