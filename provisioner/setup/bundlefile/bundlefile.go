// Package bundlefile reads and rewrites the secrets bundle of a cluster in the operator's checkout.
package bundlefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// File is the bundle from which all configs of one cluster are generated.
type File struct {
	Path   string
	Bundle *rotation.Bundle
	// stored is the content of the file that Bundle was read from.
	stored  []byte
	cluster string
}

// Open reads the bundle of a cluster. nodes are those of all clusters, because no other may share the file.
func Open(folder string, nodes []inventory.Node, cluster string) (*File, error) {
	source := machineconfig.Source{Inventory: folder}
	first, path, err := locate(source, nodes, cluster)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if other, err := pathOf(source, n); err == nil && other == path && n.Cluster != cluster {
			return nil, fmt.Errorf("%s is also the secrets bundle of %s: copy it, and give each cluster its own secretsBundle", path, n.Cluster)
		}
	}
	f := &File{Path: path, cluster: cluster}
	if f.stored, err = input.Config.ReadBytes(path); err != nil {
		return nil, err
	}
	f.Bundle, err = source.Bundle(first)
	return f, err
}

func locate(source machineconfig.Source, nodes []inventory.Node, cluster string) (first inventory.Node, path string, _ error) {
	for _, n := range nodes {
		if n.Cluster != cluster || n.MachineConfig == "" && n.SecretsBundle == "" {
			continue
		}
		if !n.GeneratesConfig() {
			return n, "", fmt.Errorf("%s has a machineConfig of its own, which a secrets bundle does not change: generate its config from secretsBundle and patches instead; see %s", n.ID(), wording.ManualURL("migration.md"))
		}
		switch own, err := pathOf(source, n); {
		case err != nil:
			return n, "", err
		case path == "":
			first, path = n, own
		case own != path:
			return n, "", fmt.Errorf("%s and %s have different secrets bundles: set one secretsBundle in the cluster's _defaults.yaml", first.ID(), n.ID())
		}
	}
	if path == "" {
		return first, "", fmt.Errorf("%s has no secretsBundle: set it in the cluster's _defaults.yaml; see %s", cluster, wording.ManualURL("migration.md"))
	}
	return first, path, nil
}

func pathOf(source machineconfig.Source, n inventory.Node) (string, error) {
	l, err := source.Locate(n, inventory.Reference{Field: "secretsBundle", Written: n.SecretsBundle, Origin: n.Origin("secretsBundle")})
	if err != nil {
		return "", err
	}
	if l.Command != nil {
		return "", fmt.Errorf("a command prints the secrets bundle of %s, so it cannot be written: keep it in a file that sops encrypts until the rotation has finished", n.ID())
	}
	if _, err := os.Lstat(l.Path); errors.Is(err, fs.ErrNotExist) { // whoever reads it reports that
		return l.Path, nil
	}
	return filepath.EvalSymlinks(l.Path)
}
