package allowlist

import (
	"path/filepath"

	"github.com/talos-provision/provision/inventory"
)

// manifests returns what the bootstrap steps apply. Those of the repository need no permission, because a patch can have
// the same objects as inlineManifests.
func manifests(n inventory.Node) (all []inventory.Reference) {
	for i, s := range n.Bootstrap {
		if s.Manifests != "" {
			all = append(all, inventory.Reference{Field: "bootstrap", Written: s.Manifests, Origin: n.BootstrapOrigin(i)})
		}
	}
	return all
}

// bootstrapPrograms returns the programs of the steps, which run in the folder of their file.
func bootstrapPrograms(n node) (values []value) {
	for i, s := range n.Bootstrap {
		for _, v := range command(s.Program) {
			v.origin = n.BootstrapOrigin(i)
			v.dir = filepath.Join(n.folder, filepath.Dir(filepath.FromSlash(v.origin.File)))
			values = append(values, v)
		}
	}
	return values
}
