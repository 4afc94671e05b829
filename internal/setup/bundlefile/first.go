package bundlefile

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/internal/setup/fileset"
	"github.com/talos-provision/provision/internal/setup/gitignore"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// KeepFirst copies the secrets of each cluster that has no copies on this host, because its bundle came from another host or an
// earlier version. It returns the new directories. A host without a place for them gets none, and the next command tries again.
func KeepFirst(folder string, nodes []inventory.Node) (dirs []string) {
	if os.Getenv("CI") != "" { // a runner gets its secrets for one job, and may keep its home for the next
		return nil
	}

	source, seen := machineconfig.Source{Inventory: folder}, map[string]bool{}
	for _, p := range findPairs(folder, nodes) {
		seen[p.node.Cluster] = true
	}

	for _, n := range nodes {
		if seen[n.Cluster] || !n.GeneratesConfig() {
			continue
		}

		seen[n.Cluster] = true

		if secrets, found := findUncopied(source, n, nodes); found {
			if dir, err := secrets.Keep(); err == nil {
				dirs = append(dirs, dir)
			}
		}
	}

	return dirs
}

// findUncopied only takes a bundle that git ignores by a line like ours. Any other may have been decrypted for one command.
func findUncopied(source machineconfig.Source, first inventory.Node, nodes []inventory.Node) (_ New, found bool) {
	path, err := pathOf(source, first)
	if err != nil {
		return New{}, false
	}

	lines, _ := fileset.Read(filepath.Join(filepath.Dir(path), ".gitignore")) // one that cannot be read has no line
	if gitignore.MissingLines(lines, filepath.Base(path)) != "" {
		return New{}, false
	}

	bundle, isIgnored := readIgnored(path)
	if !isIgnored {
		return New{}, false
	}

	keys, err := source.Bundle(first)
	if err != nil { // whoever needs the bundle reports that
		return New{}, false
	}

	secrets := New{Cluster: first.Cluster, Inventory: source.Inventory, Endpoint: first.ClusterEndpoint, Keys: keys, Bundle: bundle}

	members := slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool { return n.Cluster != first.Cluster })
	for path := range FindPatches(source.Inventory, members) {
		if patch, isIgnored := readIgnored(path); isIgnored {
			secrets.Others = append(secrets.Others, patch)
		}
	}

	return secrets, true
}

// readIgnored returns a plain file that git ignores.
func readIgnored(path string) (_ fileset.File, isIgnored bool) {
	if !machineconfig.GitIgnores(path) {
		return fileset.File{}, false
	}

	content, _ := input.Config.ReadBytes(path) // one that cannot be read has no secret

	return fileset.File{Path: path, After: content, Secret: true}, isPlainSecret(true, content)
}

// FindPatches returns the resolved path of each patch, with a node that reads it.
func FindPatches(dir string, nodes []inventory.Node) map[string]inventory.Node {
	source := machineconfig.Source{Inventory: dir}
	readers, listed := map[string]inventory.Node{}, map[string]bool{}

	for _, n := range nodes {
		for _, r := range n.Patches() {
			l, err := source.Locate(n, r)
			if err != nil || l.Command != nil || listed[l.Path] {
				continue
			}

			listed[l.Path] = true

			files, _ := source.Expand(n, r) // whoever needs them reports that
			for _, file := range files {
				readers[checkout.Resolved(file.Path)] = n
			}
		}
	}

	return readers
}
