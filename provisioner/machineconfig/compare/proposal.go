package compare

import (
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Proposal reads the machine configs of an untrusted commit. It is safe for concurrent use.
type Proposal struct{ source machineconfig.Source }

// Propose returns the reader for an untrusted inventory in folder, whose repository is in root. s and inUse are the trusted
// inventory and its nodes of one cluster. The proposal gets only the secrets that these nodes read, in the same way.
func Propose(s machineconfig.Source, inUse []inventory.Node, root, folder string) Proposal {
	trusted := map[machineconfig.TrustedInput]bool{}
	s.Fence = &machineconfig.Fence{Folder: s.Inventory, Trusted: trusted}
	for _, n := range inUse {
		_, _, _ = s.ReadParts(n) // what cannot be read is not trusted
	}
	return Proposal{machineconfig.Source{Inventory: folder, Registry: s.Registry, Fence: &machineconfig.Fence{Root: root, Folder: folder, Trusted: trusted}}}
}

// Read is like Source.Read. Its errors are fixed texts.
func (p Proposal) Read(n inventory.Node) (c machineconfig.Config, ok bool, err error) {
	if c, ok, err = p.source.Read(n); err == nil {
		return c, ok, nil
	}
	for _, known := range []error{
		machineconfig.ErrProposedCommand, machineconfig.ErrProposedHostFile, machineconfig.ErrProposedEncrypted, machineconfig.ErrProposedTemplate,
	} {
		if errors.Is(err, known) {
			return machineconfig.Config{}, false, known
		}
	}
	return machineconfig.Config{}, false, machineconfig.ErrProposedInvalid
}

// SchemaKeys returns the keys of a drift with their paths cut down to the kinds and field names of Talos. The names of documents
// and the keys of maps are left out, so nothing in them comes from either config.
func (d Drift) SchemaKeys() []Key {
	if d.compared == nil || len(d.compared.found) == 0 {
		return d.Keys // they have no path from a config
	}
	keys := make([]Key, 0, len(d.Keys))
	for i, found := range d.compared.found {
		k := d.Keys[i]
		path, whole := schemaPath(found.Place)
		if k.Path = path; !whole {
			k.Change = changed
		}
		if !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	return append(keys, d.Keys[len(d.compared.found):]...) // the number of moves
}

// schemaPath returns the beginning of a place that Talos defines, and whether that is all of it.
func schemaPath(p machineconfig.Place) (_ string, whole bool) {
	if !machineconfig.IsKnown(p.Kind) {
		return "a document of an unknown kind", false
	}
	var path []string
	if p.Kind != machineconfig.MainKind {
		path = append(path, p.Kind)
	}
	for i, key := range p.Path {
		if !machineconfig.IsField(machineconfig.Place{Kind: p.Kind, Path: p.Path[:i+1]}) {
			return strings.Join(path, "."), false
		}
		path = append(path, key)
	}
	return strings.Join(path, "."), true
}
