package migrate

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func mapping(content ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: content}
}

func deletion() *yaml.Node { return mapping(scalar("$patch"), scalar("delete")) }

// nest returns a value with the mappings above it.
func nest(path []string, value *yaml.Node) *yaml.Node {
	for _, key := range slices.Backward(path) {
		value = mapping(scalar(key), value)
	}
	return value
}

func valueAt(node *yaml.Node, path ...string) *yaml.Node {
	if node == nil || len(path) == 0 {
		return node
	}
	for i := 0; node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == path[0] {
			return valueAt(node.Content[i+1], path[1:]...)
		}
	}
	return nil
}

// merged returns the keys of two mappings, at any depth. Neither is changed.
func merged(a, b *yaml.Node) *yaml.Node {
	if a == nil || a.Kind != yaml.MappingNode || b.Kind != yaml.MappingNode {
		return b
	}
	all := mapping(slices.Clone(a.Content)...)
	for pair := range slices.Chunk(b.Content, 2) {
		if known := valueAt(all, pair[0].Value); known != nil {
			all.Content[slices.Index(all.Content, known)] = merged(known, pair[1])
		} else {
			all.Content = append(all.Content, pair...)
		}
	}
	return all
}

// scalarsOf returns the values below a node, and with keys also its keys.
func scalarsOf(node *yaml.Node, keys bool) (all []*yaml.Node) {
	if node.Kind == yaml.ScalarNode {
		return []*yaml.Node{node}
	}
	for i, child := range node.Content {
		if keys || node.Kind != yaml.MappingNode || i%2 == 1 {
			all = append(all, scalarsOf(child, keys)...)
		}
	}
	return all
}

// inBlockStyle returns a copy that is written like a patch.
func inBlockStyle(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode { // its anchor may be outside the copy, and rendering has limited what it expands to
		return inBlockStyle(node.Alias)
	}
	c := &yaml.Node{Kind: node.Kind, Tag: node.Tag, Value: node.Value}
	if node.Kind == yaml.ScalarNode && node.Style != 0 {
		c.Tag = "!!str"
	}
	for _, child := range node.Content {
		c.Content = append(c.Content, inBlockStyle(child))
	}
	return c
}

func encode(root *yaml.Node) string {
	var text strings.Builder
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	_ = e.Encode(inBlockStyle(root)) // the nodes were parsed, or are plain texts
	return text.String()
}

func textAt(node *yaml.Node, path ...string) string {
	if value := valueAt(node, path...); value != nil {
		return value.Value
	}
	return ""
}

// legacyValue returns the value of a dotted v1alpha1 key in a text, or nil.
func legacyValue(text []byte, key string) *yaml.Node {
	for _, root := range legacyRoots(text) {
		if value := valueAt(root, strings.Split(key, ".")...); value != nil {
			return value
		}
	}
	return nil
}
