package machineconfig

import (
	"bytes"
	"path/filepath"
	"slices"
	"unique"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// networkOf returns the network for a node's config. Configs are checked before any machine boots,
// and until then the first MAC stands in for the card that boots.
func networkOf(n inventory.Node) (inventory.Network, error) {
	w, err := n.Network()
	if w.NeedsBootCard() && len(n.MACs) > 0 {
		return n.BootedFrom(n.MACs[0]).Network()
	}
	return w, err
}

// inputs are what a config was made from.
type inputs struct {
	folder string
	node   inventory.Node
	// files are interned, because all nodes of a cluster have the same.
	files     map[string]unique.Handle[string]
	templates bool // one of the files is a template
	complete  bool // no more files are read from the disk
}

// readFile reads a file, and keeps its content. The receiver may be nil.
func (in *inputs) readFile(file string) ([]byte, error) {
	if in == nil {
		return readFile(file)
	}
	if kept, there := in.files[file]; there {
		return []byte(kept.Value()), nil
	}
	data, err := readFile(file)
	if err == nil && !in.complete {
		in.files[file] = unique.Make(string(data))
		in.templates = in.templates || filepath.Ext(file) == ".tmpl"
	}
	return data, err
}

// readKeeping is read. If the config may depend on the card that boots, it keeps its inputs.
func (s Source) readKeeping(n inventory.Node) (Config, []part, error) {
	if w, _ := n.Network(); !w.NeedsBootCard() {
		return s.read(n)
	}
	s.inputs = &inputs{folder: s.Inventory, node: n, files: map[string]unique.Handle[string]{}}
	c, parts, err := s.read(n)
	if s.inputs.complete = true; err == nil && s.inputs.templates {
		c.text.inputs = s.inputs
	}
	return c, parts, err
}

// BootedFrom returns a config of Render as it is for a machine that booted from the card with this
// MAC. It uses the files as Render read them, so a later edit does not reach a run that has begun.
func (c Config) BootedFrom(mac string) (Config, error) {
	in := c.of().inputs
	if in == nil || mac == "" || len(in.node.MACs) > 0 && identity.NormalizeMAC(in.node.MACs[0]) == mac {
		return c, nil
	}
	c, _, err := Source{Inventory: in.folder, inputs: in}.read(in.node.BootedFrom(mac))
	return c, err
}

// spelledOutPatch begins the node patches that earlier releases wrote.
const spelledOutPatch = "# What differs from node to node, filled in from the inventory:"

// forTemplate returns the node as a template sees it. The patches of earlier releases give the
// address to the first of macs, so for them the card comes first. Other templates may rely on the
// order of the inventory.
func forTemplate(n inventory.Node, template []byte) inventory.Node {
	if !bytes.HasPrefix(template, []byte(spelledOutPatch)) {
		return n
	}
	if w, _ := n.Network(); w.Card.MAC() != "" {
		others := slices.DeleteFunc(slices.Clone(n.MACs), func(mac string) bool { return identity.NormalizeMAC(mac) == w.Card.MAC() })
		n.Interface, n.MACs = "", append([]string{w.Card.MAC()}, others...)
	}
	return n
}
