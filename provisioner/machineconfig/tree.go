package machineconfig

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Tree is a config as documents whose values can be compared and exchanged.
type Tree []Document

// DocumentID tells the documents of a config apart.
type DocumentID struct{ Kind, Name string }

// ID returns the kind and the name, by which Talos merges documents. The v1alpha1 document has no name.
func (d Document) ID() DocumentID {
	if d.Kind == MainKind {
		return DocumentID{Kind: MainKind}
	}
	return DocumentID{d.Kind, Scalar(d.Root, "name")}
}

// Index returns the position of a document, or -1.
func (t Tree) Index(id DocumentID) int {
	return slices.IndexFunc(t, func(d Document) bool { return d.ID() == id })
}

// Root returns the mapping of a document, or nil if there is none.
func (t Tree) Root(id DocumentID) *yaml.Node {
	if i := t.Index(id); i >= 0 {
		return t[i].Root
	}
	return nil
}

// Normalized returns a document as Talos writes it: without comments and aliases, and with each value in
// one spelling. ok is false if the library does not know all of it.
func (d Document) Normalized() (_ Document, ok bool) {
	data, known := effective.Normalize(d.Content)
	if !known {
		return d, false
	}
	root, err := parse(data)
	if err != nil || root == nil {
		return d, false
	}
	return Document{Kind: d.Kind, Content: data, Root: root}, true
}

// Set changes the value at a path of a document. A nil value removes it, and the mappings that are
// empty without it. The document is normalized first, because an alias would spread the change.
func (t Tree) Set(id DocumentID, path []string, value *yaml.Node) {
	i := t.Index(id)
	if i < 0 {
		return
	}
	if t[i].Content != nil {
		t[i], _ = t[i].Normalized()
	}
	SetValue(t[i].Root, path, value)
	t[i].Content = nil
}

// SetValue sets a key, and creates the mappings on its path. A nil value deletes the key, and the mappings that become empty.
func SetValue(mapping *yaml.Node, path []string, value *yaml.Node) {
	if len(path) > 1 {
		child := Find(mapping, path[0])
		if child == nil || child.Kind != yaml.MappingNode {
			child = &yaml.Node{Kind: yaml.MappingNode}
		}
		if SetValue(child, path[1:], value); len(child.Content) == 0 {
			child = nil
		}
		value = child
	}
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == path[0] {
			if mapping.Content[i+1] = value; value == nil {
				mapping.Content = slices.Delete(mapping.Content, i, i+2)
			}
			return
		}
	}
	if value != nil {
		mapping.Content = append(mapping.Content, TextNode(path[0]), value)
	}
}

// TextNode returns a YAML scalar that stays a string, even if it looks like a number.
func TextNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Config returns the tree as a config. Documents that were not changed keep their text.
func (t Tree) Config() (Config, error) {
	documents := slices.Clone(t)
	for i, d := range documents {
		if d.Content != nil {
			continue
		}
		var err error
		if documents[i].Content, err = yaml.Marshal(d.Root); err != nil {
			return Config{}, Redacted(err)
		}
	}
	return Parse(join(documents))
}

// Canonical returns the same text for values that differ only in layout, comments and the order of
// their keys. It is empty for a value without content.
func Canonical(node *yaml.Node) string {
	var text bytes.Buffer
	switch {
	case node == nil, node.ShortTag() == "!!null":
		return ""
	case node.Kind == yaml.AliasNode:
		return "*" + node.Value // only an unknown document keeps one, and it may contain itself
	case node.Kind == yaml.ScalarNode:
		return strconv.Quote(node.Value)
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			text.WriteString("[" + Canonical(item) + "]")
		}
	default:
		for _, key := range KeysOf(node) {
			text.WriteString("{" + strconv.Quote(key) + Canonical(Find(node, key)) + "}")
		}
	}
	return text.String()
}

// KeysOf returns the keys of some mappings, sorted and each once.
func KeysOf(mappings ...*yaml.Node) []string {
	var keys []string
	for _, m := range mappings {
		for i := 0; m != nil && m.Kind == yaml.MappingNode && i+1 < len(m.Content); i += 2 {
			keys = append(keys, m.Content[i].Value)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Place is a key in a kind of document.
type Place struct {
	Kind string
	Path []string
}

// At returns the place of a dotted path in the documents of a kind.
func At(kind, path string) Place {
	return Place{kind, strings.FieldsFunc(path, func(r rune) bool { return r == '.' })}
}

// Contains reports whether another place is this one, or below it.
func (p Place) Contains(other Place) bool {
	return p.Kind == other.Kind && len(p.Path) <= len(other.Path) && slices.Equal(p.Path, other.Path[:len(p.Path)])
}
