package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// InPlaceOf returns the text of a bundle that has the same CAs and service account key as the derived one. Tokens may
// have been rotated since it was made, and a patch then has the running ones.
func (s *Secrets) InPlaceOf(derived []byte) ([]byte, error) {
	own, err := ParseBundle("what its config has", derived)
	if err != nil {
		return nil, err
	}
	theirs, errTheirs := yaml.Marshal(own.Certs)
	ours, errOurs := yaml.Marshal(s.bundle.Certs)
	data, err := yaml.Marshal(s.bundle)
	if err := cmp.Or(errTheirs, errOurs, err); err != nil {
		return nil, Redacted(err)
	}
	if !bytes.Equal(theirs, ours) {
		return nil, errors.New("the given bundle has different CAs or keys than the cluster: specify the one that the cluster was created with, or none")
	}
	return data, nil
}

// MatchedPath finds the device in a disk selector that names just one path or link.
var MatchedPath = regexp.MustCompile(`^(?:disk\.dev_path == "(/dev/[^"]+)"|"(/dev/[^"]+)" in disk\.symlinks)$`)

// LayersOf returns PatchFolders for a node.
func LayersOf(n inventory.Node) []string { return []string{"all", n.MachineType(), "node/" + n.Name} }

// The files of a layer, in the order in which they are applied.
const (
	RemovedFile          = "10-removed.yaml"
	NetworkRemovedFile   = "15-network-removed.yaml.tmpl"
	InventoryRemovedFile = "16-inventory-removed.yaml.tmpl"
	SettingsFile         = "20-settings.yaml"
	IdleFile             = "21-no-effect.yaml"
	NetworkFile          = "25-network.yaml.tmpl"
	InventoryFile        = "26-inventory.yaml.tmpl"
	HostnameFile         = "28-hostname.yaml.tmpl"
	ImagesFile           = "30-images.yaml.tmpl"
	secretFile           = "40-secrets.yaml"
)

// The layers, as LayersOf has them. Each gets what the earlier ones have left over, so a node's own patches can take back
// what most nodes have.
const (
	AllLayer = iota
	RoleLayer
	NodeLayer
)
