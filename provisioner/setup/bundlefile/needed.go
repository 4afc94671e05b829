package bundlefile

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// listNeeded returns the resolved paths of the files that a cluster reads beside its bundle, including missing ones.
func (p pair) listNeeded(nodes []inventory.Node, shared []string) map[string]bool {
	members := slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool { return n.Cluster != p.node.Cluster })

	needed := findFiles(p.source, members, func(n inventory.Node) []inventory.Reference {
		return append(n.Patches(),
			inventory.Reference{Field: "machineConfig", Written: n.MachineConfig, Origin: n.Origin("machineConfig")},
			inventory.Reference{Field: "talosconfig", Written: n.Talosconfig, Origin: n.Origin("talosconfig")},
		)
	})

	files := slices.Clone(shared)
	for _, n := range members {
		files = append(files, n.BMC.PasswordFile)
	}

	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		if file != "" {
			needed[checkout.Resolved(file)] = true
		}
	}

	return needed
}

// FindPatches returns the resolved paths of the patches of some nodes.
func FindPatches(folder string, nodes []inventory.Node) map[string]bool {
	return findFiles(machineconfig.Source{Inventory: folder}, nodes, inventory.Node.Patches)
}

func findFiles(source machineconfig.Source, nodes []inventory.Node, referencesOf func(inventory.Node) []inventory.Reference) map[string]bool {
	found, listed := map[string]bool{}, map[string]bool{}

	for _, n := range nodes {
		for _, r := range referencesOf(n) {
			if r.Written == "" {
				continue
			}

			l, err := source.Locate(n, r)
			if err != nil || l.Command != nil || listed[l.Path] {
				continue
			}

			listed[l.Path] = true

			files, _ := source.Expand(n, r) // whoever needs them reports that
			for _, file := range files {
				found[checkout.Resolved(file.Path)] = true
			}
		}
	}

	return found
}
