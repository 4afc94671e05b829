package patches

import (
	"slices"
	"strconv"

	"gopkg.in/yaml.v3"
)

// Conversion turns a value into its other form. The zero Conversion keeps it.
type Conversion struct {
	// Old and New are set if the move is for this one value. Without New, the document has it by default.
	Old, New string
	// How describes another change, for the reference.
	How string

	forth, back func(*yaml.Node) *yaml.Node
	each        bool // each item of a list is a document

	// The rest is for a Migration. rewrite is forth for the text of a patch, and reports whether it was possible.
	rewrite func(*mover, trail) bool
	with    [2]string                   // a key and a value that the document needs beside it
	fields  []Move                      // of an item that is a document; nil means that all keep their names
	name    func(*mover, *entry) string // of that document, if no field has it
}

func literal(before, after string) Conversion { return Conversion{Old: before, New: after} }

func each(fields ...Move) Conversion {
	return Conversion{How: "a document for each item", each: true, fields: fields}
}

// defaulted is for a key whose absence means the generated value. Its document needs a value, so a deletion is dropped.
func defaulted() Conversion { return Conversion{rewrite: func(*mover, trail) bool { return true }} }

func negated() Conversion {
	negate := func(value *yaml.Node) *yaml.Node {
		var b bool
		if value.Decode(&b) != nil {
			return value
		}
		return plain(strconv.FormatBool(!b))
	}
	return Conversion{How: "negated", forth: negate, back: negate, rewrite: negateText}
}

func addresses() Conversion {
	items := func(change func(*yaml.Node) *yaml.Node) func(*yaml.Node) *yaml.Node {
		return func(list *yaml.Node) *yaml.Node {
			for i := 0; list.Kind == yaml.SequenceNode && i < len(list.Content); i++ {
				list.Content[i] = change(list.Content[i])
			}
			return list
		}
	}
	return Conversion{
		How: "each as an address", rewrite: wrapItems("address"),
		forth: items(func(item *yaml.Node) *yaml.Node { return mapping(plain("address"), item) }),
		back: items(func(item *yaml.Node) *yaml.Node {
			if address := lookUp(item, "address"); address != nil {
				return address
			}
			return item
		}),
	}
}

// isValue reports whether a node has the value of a literal. Talos also reads YAML 1.1's words for booleans.
func isValue(node *yaml.Node, text string) bool {
	var b bool
	return node.Kind == yaml.ScalarNode && (node.Value == text || node.Decode(&b) == nil && strconv.FormatBool(b) == text)
}

func plain(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func mapping(content ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: content}
}

// clone returns a copy in block style, without aliases and comments. The caller has limited what aliases expand to.
func clone(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return clone(node.Alias)
	}
	c := &yaml.Node{Kind: node.Kind, Tag: node.Tag, Value: node.Value, Style: node.Style &^ yaml.FlowStyle}
	for _, child := range node.Content {
		c.Content = append(c.Content, clone(child))
	}
	return c
}

// indexOf returns the position of a key in a mapping, or -1.
func indexOf(node *yaml.Node, key string) int {
	for i := 0; node != nil && node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == key {
			return i
		}
	}
	return -1
}

func lookUp(node *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		i := indexOf(node, key)
		if i < 0 {
			return nil
		}
		node = node.Content[i+1]
	}
	return node
}

// put sets a value, and makes the mappings above it.
func put(node *yaml.Node, path []string, value *yaml.Node) {
	i := indexOf(node, path[0])
	if i < 0 {
		i, node.Content = len(node.Content), append(node.Content, plain(path[0]), mapping())
	}
	if len(path) == 1 {
		node.Content[i+1] = value
	} else {
		put(node.Content[i+1], path[1:], value)
	}
}

// remove removes a value, and the mappings that are empty without it.
func remove(node *yaml.Node, path []string) {
	i := indexOf(node, path[0])
	if i < 0 {
		return
	}
	if len(path) > 1 {
		if remove(node.Content[i+1], path[1:]); len(node.Content[i+1].Content) > 0 {
			return
		}
	}
	node.Content = slices.Delete(node.Content, i, i+2)
}
