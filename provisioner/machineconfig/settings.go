package machineconfig

import (
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// EffectiveSide returns a config with its effective settings. The documents of its tree must not be changed.
func EffectiveSide(c Config, documents []input.Document, hw effective.Hardware) (Side, error) {
	form, err := effective.OfDocuments(documents, hw)
	s := Side{Config: c, Form: form, Tree: make(Tree, 0, len(form))}
	for _, d := range form {
		root := d.Root
		if d.Name != "" {
			root = &yaml.Node{Kind: yaml.MappingNode, Content: append([]*yaml.Node{TextNode("name"), TextNode(d.Name)}, root.Content...)}
		}
		s.Tree = append(s.Tree, Document{Kind: d.Kind, Root: root})
	}
	return s, err
}

// Parsed returns the documents in the form of package input, without parsing them again.
func (t Tree) Parsed() []input.Document {
	documents := make([]input.Document, 0, len(t))
	for _, d := range t {
		documents = append(documents, input.Document{Text: d.Content, Before: d.before, Root: d.Root})
	}
	return documents
}

// Side is a config with its effective settings, as a form and as documents.
type Side struct {
	Config
	Form effective.Form
	Tree
}

// First returns the first of some keys that has a value, or nil. They are written as in the table of effects.
func (t Tree) First(keys ...string) *yaml.Node {
	for _, key := range keys {
		p := PlaceOf(key)
		if node := Find(t.Root(DocumentID{Kind: p.Kind}), p.Path...); Canonical(node) != "" && Canonical(node) != `""` {
			return node
		}
	}
	return nil
}

// Texts returns the items of a list, or the only value.
func Texts(node *yaml.Node) (all []string) {
	if text := Scalar(node); text != "" {
		return []string{text}
	}
	for _, item := range Items(node) {
		all = append(all, Scalar(item))
	}
	return all
}

// Endpoint is the URL of the cluster's Kubernetes API in the config, or "".
func (c Config) Endpoint() string { return c.Of().Facts.endpoint }

// RunningAs returns the config of a node that is known to have a hostname, for example from DHCP. Compare then finds
// nothing breaking in a config that pins this name.
func (c Config) RunningAs(hostname string) Config {
	own := *c.Of()
	own.Facts.ObservedHostname = hostname
	return Config{&own}
}

// RunningOn returns the config of a node that is known to run a version of Talos. Without it, Compare assumes the
// version that needs the most reboots.
func (c Config) RunningOn(talosVersion string) Config {
	own := *c.Of()
	own.Facts.ObservedVersion = talosVersion
	return Config{&own}
}

// RunningWith returns the config of a node whose disks, links and volumes are known. Compare evaluates selectors on them.
func (c Config) RunningWith(hw effective.Hardware) Config {
	own := *c.Of()
	own.Facts.Hardware = hw
	return Config{&own}
}
