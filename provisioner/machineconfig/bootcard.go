package machineconfig

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"net"
	"slices"
	"strings"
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
	source Source
	node   inventory.Node
	// files are interned, because all nodes of a cluster have the same.
	files     map[string]unique.Handle[string]
	templates bool // the config is generated, or one of the files is a template
	complete  bool // no more files are read from the disk
}

// read returns the content with a name, and keeps it. The receiver may be nil.
func (in *inputs) read(name string, get func() ([]byte, error)) ([]byte, error) {
	if in == nil {
		return get()
	}
	if kept, there := in.files[name]; there {
		return []byte(kept.Value()), nil
	}
	data, err := get()
	if err == nil && !in.complete {
		in.files[name] = unique.Make(string(data))
	}
	return data, err
}

func (in *inputs) noteTemplate() {
	if in != nil && !in.complete {
		in.templates = true
	}
}

// readKeeping is read. If the config may depend on the card that boots, it keeps its inputs.
func (s Source) readKeeping(n inventory.Node) (Config, []Part, error) {
	if w, _ := n.Network(); !w.NeedsBootCard() {
		return s.ReadParts(n)
	}
	s.inputs = &inputs{source: s, node: n, templates: n.GeneratesNetwork(), files: map[string]unique.Handle[string]{}}
	c, parts, err := s.ReadParts(n)
	if s.inputs.complete = true; err == nil && s.inputs.templates {
		c.text.inputs = s.inputs
	}
	return c, parts, err
}

// BootedFrom returns a config as it is for a machine that booted from the card with this
// MAC. It uses the files as they were read, so a later edit does not reach a run that has begun.
func (c Config) BootedFrom(mac string) (Config, error) {
	in := c.Of().inputs
	if in == nil || mac == "" || len(in.node.MACs) > 0 && identity.NormalizeMAC(in.node.MACs[0]) == mac {
		return c, nil
	}
	s := in.source
	s.inputs = in
	c, _, err := s.ReadParts(in.node.BootedFrom(mac))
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

// ForCard is BootedFrom for a node that has booted long ago. mac may be empty. If the config then depends
// on a card that is not known, it returns an error, because a guess would take the node off its network.
func (c Config) ForCard(n inventory.Node, mac string) (Config, error) {
	if mac != "" || len(n.MACs) == 1 {
		return c.BootedFrom(mac)
	}
	other, err := c.BootedFrom("02:00:00:00:00:01")
	if err == nil && other.Digest() != c.Digest() {
		err = problem(n, "ip", inventory.RuleConfigLink, "set interface to the name or the MAC of that NIC", "cannot determine which NIC of %s has its address", n.ID())
	}
	return c, err
}

// CardMAC returns the MAC by which a config names the card below its addresses, or "".
func (c Config) CardMAC() string {
	l := &c.Of().Facts.Links
	for _, ref := range l.Below(slices.DeleteFunc(slices.Clone(l.All), func(one Link) bool { return len(one.addresses) == 0 })) {
		if mac := ref.mac(); mac != "" {
			return mac
		}
	}
	return ""
}

// mac returns the MAC by which a reference names a card, or "".
func (ref LinkRef) mac() string {
	named, isAlternative := strings.CutPrefix(ref.Name, "enx")
	if !isAlternative {
		named = cmp.Or(Scalar(ref.Selector, "permanentAddr"), Scalar(ref.Selector, "hardwareAddr"))
	}
	if mac, err := hex.DecodeString(strings.ReplaceAll(named, ":", "")); err == nil && len(mac) == 6 {
		return net.HardwareAddr(mac).String()
	}
	return ""
}
