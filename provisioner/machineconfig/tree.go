package machineconfig

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// tree is a config as documents whose values can be compared and exchanged.
type tree []document

// documentID tells the documents of a config apart.
type documentID struct{ kind, name string }

func (d document) id() documentID {
	if d.kind == mainKind {
		return documentID{kind: mainKind}
	}
	return documentID{d.kind, scalar(d.root, "name")}
}

func (t tree) index(id documentID) int {
	return slices.IndexFunc(t, func(d document) bool { return d.id() == id })
}

// root returns the mapping of a document, or nil if there is none.
func (t tree) root(id documentID) *yaml.Node {
	if i := t.index(id); i >= 0 {
		return t[i].root
	}
	return nil
}

// normalized returns a document as Talos writes it: without comments and aliases, and with each value in
// one spelling. ok is false if the library does not know all of it.
func (d document) normalized() (_ document, ok bool) {
	data, known := effective.Normalize(d.content)
	if !known {
		return d, false
	}
	root, err := parse(data)
	if err != nil || root == nil {
		return d, false
	}
	return document{kind: d.kind, content: data, root: root}, true
}

// set changes the value at a path of a document. A nil value removes it, and the mappings that are
// empty without it. The document is normalized first, because an alias would spread the change.
func (t tree) set(id documentID, path []string, value *yaml.Node) {
	i := t.index(id)
	if i < 0 {
		return
	}
	if t[i].content != nil {
		t[i], _ = t[i].normalized()
	}
	setValue(t[i].root, path, value)
	t[i].content = nil
}

func setValue(mapping *yaml.Node, path []string, value *yaml.Node) {
	if len(path) > 1 {
		child := find(mapping, path[0])
		if child == nil || child.Kind != yaml.MappingNode {
			child = &yaml.Node{Kind: yaml.MappingNode}
		}
		if setValue(child, path[1:], value); len(child.Content) == 0 {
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
		mapping.Content = append(mapping.Content, textNode(path[0]), value)
	}
}

func textNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// config returns the tree as a config. Documents that were not changed keep their text.
func (t tree) config() (Config, error) {
	documents := slices.Clone(t)
	for i, d := range documents {
		if d.content != nil {
			continue
		}
		var err error
		if documents[i].content, err = yaml.Marshal(d.root); err != nil {
			return Config{}, redacted(err)
		}
	}
	return Parse(join(documents))
}

// canonical returns the same text for values that differ only in layout, comments and the order of
// their keys. It is empty for a value without content.
func canonical(node *yaml.Node) string {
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
			text.WriteString("[" + canonical(item) + "]")
		}
	default:
		for _, key := range keysOf(node) {
			text.WriteString("{" + strconv.Quote(key) + canonical(find(node, key)) + "}")
		}
	}
	return text.String()
}

// keysOf returns the keys of some mappings, sorted and each once.
func keysOf(mappings ...*yaml.Node) []string {
	var keys []string
	for _, m := range mappings {
		for i := 0; m != nil && m.Kind == yaml.MappingNode && i+1 < len(m.Content); i += 2 {
			keys = append(keys, m.Content[i].Value)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// place is a key in a kind of document.
type place struct {
	kind string
	path []string
}

func at(kind, path string) place {
	return place{kind, strings.FieldsFunc(path, func(r rune) bool { return r == '.' })}
}

// contains reports whether another place is this one, or below it.
func (p place) contains(other place) bool {
	return p.kind == other.kind && len(p.path) <= len(other.path) && slices.Equal(p.path, other.path[:len(p.path)])
}
