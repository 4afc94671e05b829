package canonical

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"gopkg.in/yaml.v3"
)

// object returns a mapping of alternating keys and values. It leaves out the values that are nil, an empty text or an
// empty collection, because a document cannot tell these from an absent key.
func object(pairs ...any) *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode}
	for pair := range slices.Chunk(pairs, 2) {
		if value := nodeOf(pair[1]); len(value.Content) > 0 || value.Value != "" && value.Tag != nullTag {
			root.Content = append(root.Content, nodeOf(pair[0]), value)
		}
	}
	return root
}

// sparse is like object, and leaves out false and 0 too.
func sparse(pairs ...any) *yaml.Node {
	root := object(pairs...)
	return without(root, slices.DeleteFunc(keysOf(root), func(key string) bool {
		value := lookUp(root, key)
		return value.Tag == textTag || value.Value != "false" && value.Value != "0"
	})...)
}

const nullTag, textTag = "!!null", "!!str"

func scalar(tag, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: value}
}

// nodeOf converts the result of an accessor. Empty values inside a map or a list stay. A struct needs object or encode.
func nodeOf(value any) *yaml.Node {
	v := reflect.ValueOf(value)
	if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return scalar(nullTag, "null")
	}
	switch value := value.(type) {
	case *yaml.Node:
		return value
	case []byte: // PEM
		return scalar(textTag, string(bytes.TrimSpace(value)))
	case fmt.Stringer:
		return scalar(textTag, value.String())
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		return nodeOf(v.Elem().Interface())
	case kind == reflect.String:
		return scalar(textTag, v.String())
	case kind == reflect.Bool:
		return scalar("!!bool", strconv.FormatBool(v.Bool()))
	case v.CanInt(), v.CanUint():
		return scalar("!!int", fmt.Sprint(value))
	case kind == reflect.Slice, kind == reflect.Map:
		return collectionOf(v)
	}
	return encode(value)
}

func collectionOf(v reflect.Value) *yaml.Node {
	if v.Kind() == reflect.Slice {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, item := range v.Seq2() {
			list.Content = append(list.Content, nodeOf(item.Interface()))
		}
		return list
	}
	values := make(map[string]*yaml.Node, v.Len())
	for key, value := range v.Seq2() {
		values[fmt.Sprint(key)] = nodeOf(value.Interface())
	}
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		root.Content = append(root.Content, scalar(textTag, key), values[key])
	}
	return root
}

// each converts the items of a list.
func each[T, R any](items []T, convert func(T) R) []R {
	all := make([]R, 0, len(items))
	for _, item := range items {
		all = append(all, convert(item))
	}
	return all
}

// unordered returns the items of a set in one order.
func unordered(items []*yaml.Node) []*yaml.Node {
	slices.SortFunc(items, func(a, b *yaml.Node) int { return bytes.Compare(appendText(nil, a), appendText(nil, b)) })
	return items
}

// appendText appends the same text for equal values.
func appendText(text []byte, node *yaml.Node) []byte {
	switch {
	case node == nil:
		return text
	case node.Kind == yaml.MappingNode:
		text = append(text, '{')
		for _, key := range keysOf(node) {
			text = appendText(strconv.AppendQuote(text, key), lookUp(node, key))
		}
		return append(text, '}')
	case node.Kind == yaml.SequenceNode:
		text = append(text, '[')
		for _, item := range node.Content {
			text = appendText(text, item)
		}
		return append(text, ']')
	case node.Kind == yaml.AliasNode: // only an unknown document has one, and it may contain itself
		return strconv.AppendQuote(append(text, '*'), node.Value)
	}
	return strconv.AppendQuote(append(text, node.ShortTag()...), node.Value)
}

func equal(a, b *yaml.Node) bool {
	return a == b || bytes.Equal(appendText(nil, a), appendText(nil, b))
}

// keysOf returns the keys of some mappings, sorted and each once.
func keysOf(mappings ...*yaml.Node) (keys []string) {
	for _, m := range mappings {
		for i := 0; isMapping(m) && i+1 < len(m.Content); i += 2 {
			keys = append(keys, m.Content[i].Value)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func isMapping(node *yaml.Node) bool { return node != nil && node.Kind == yaml.MappingNode }

func lookUp(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; isMapping(mapping) && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

func textAt(mapping *yaml.Node, key string) string {
	if value := lookUp(mapping, key); value != nil {
		return value.Value
	}
	return ""
}

// without returns a copy of a mapping that lacks some keys.
func without(mapping *yaml.Node, keys ...string) *yaml.Node {
	rest := &yaml.Node{Kind: yaml.MappingNode}
	for i := 0; isMapping(mapping) && i+1 < len(mapping.Content); i += 2 {
		if !slices.Contains(keys, mapping.Content[i].Value) {
			rest.Content = append(rest.Content, mapping.Content[i], mapping.Content[i+1])
		}
	}
	return rest
}

// with returns a copy of a mapping with another value at a path. A nil value removes the key.
func with(mapping *yaml.Node, path []string, value *yaml.Node) *yaml.Node {
	if len(path) > 1 {
		value = with(lookUp(mapping, path[0]), path[1:], value)
	}
	rest := without(mapping, path[0])
	if value != nil {
		rest.Content = append(rest.Content, scalar(textTag, path[0]), value)
	}
	return rest
}

// merged returns the keys of both mappings, or the items of both lists. Of other values, the second one wins.
func merged(a, b *yaml.Node) *yaml.Node {
	switch {
	case isMapping(a) && isMapping(b):
		for _, key := range keysOf(b) {
			a = with(a, []string{key}, merged(lookUp(a, key), lookUp(b, key)))
		}
		return a
	case a != nil && a.Kind == yaml.SequenceNode && b.Kind == yaml.SequenceNode:
		return &yaml.Node{Kind: yaml.SequenceNode, Content: slices.Concat(a.Content, b.Content)}
	}
	return b
}
