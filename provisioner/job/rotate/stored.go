package rotate

import (
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// IdentifyBundle returns the version of a node's secrets bundle, or nil if that is no file that can be read.
func IdentifyBundle(source machineconfig.Source, n inventory.Node) *record.FileVersion {
	location, err := source.Locate(n, inventory.Reference{Field: "secretsBundle", Written: n.SecretsBundle, Origin: n.Origin("secretsBundle")})
	if err != nil || location.Command != nil {
		return nil
	}
	path, err := filepath.Rel(source.Inventory, location.Path)
	if err != nil {
		path = location.Path
	}
	return readVersion(source.Inventory, path)
}

func readVersion(folder, path string) *record.FileVersion {
	file := path
	if !filepath.IsAbs(path) {
		file = filepath.Join(folder, path)
	}
	content, err := input.Config.ReadBytes(file)
	if err != nil {
		return nil
	}
	digest := sha256.Sum256(content)
	return &record.FileVersion{Path: path, Digest: hex.EncodeToString(digest[:])}
}

// FindUnfinished returns how far the rotation of a cluster has come, or nil. The last step only rewrites the bundle in the
// inventory's folder. Comparing that file's digest needs no key.
func FindUnfinished(c record.Cluster, folder string) *record.Rotation {
	if c.Rotation != nil || c.RotatedBundle == nil {
		return c.Rotation
	}
	now := readVersion(folder, c.RotatedBundle.Path)
	if now == nil || *now != *c.RotatedBundle {
		return nil
	}
	return &record.Rotation{Stage: c.Rotated, Pass: string(rotation.Drop), Done: true}
}
