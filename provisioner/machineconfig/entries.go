package machineconfig

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// entry is a key or a value somewhere in a config or a patch.
type entry struct {
	place // of the value; lists are no part of it
	node  *yaml.Node
	isKey bool
	line  int
}

// String names a key for a message.
func (p place) String() string {
	if p.kind == mainKind {
		return strings.Join(p.path, ".")
	}
	return strings.Join(p.path, ".") + " of " + p.kind
}

// entriesOf returns the keys and values of a text in their order. It leaves out invalid documents.
func entriesOf(data []byte) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for d := range input.Documents(data) {
			if d.Err == nil && !walkEntries(place{kind: kindOf(d.Root)}, d.Root, d.Before, yield) {
				return
			}
		}
	}
}

func walkEntries(p place, node *yaml.Node, before int, yield func(entry) bool) bool {
	if !yield(entry{place: p, node: node, line: before + node.Line}) {
		return false
	}
	for i, child := range node.Content {
		below := p
		if node.Kind == yaml.MappingNode {
			below.path = append(slices.Clip(p.path), node.Content[i-i%2].Value)
		}
		if node.Kind == yaml.MappingNode && i%2 == 0 {
			if !yield(entry{below, child, true, before + child.Line}) {
				return false
			}
		} else if !walkEntries(below, child, before, yield) {
			return false
		}
	}
	return true
}

// origin is the place in a file from which a config has an entry.
type origin struct {
	part
	entry
}

// prefix returns "FILE:LINE: ".
func (o origin) prefix() string {
	if o.file == inventoryPart { // nobody can look at its lines
		return o.file + ": "
	}
	return o.file + ":" + strconv.Itoa(o.line) + ": "
}

// originOf looks for an entry in the files of a config. The last file has the last word.
func originOf(parts []part, matches func(entry) bool) (origin, bool) {
	for _, p := range slices.Backward(parts) {
		for e := range entriesOf(p.data) {
			if matches(e) {
				return origin{p, e}, true
			}
		}
	}
	return origin{}, false
}

// isKeyOf reports whether an entry is the key of a place.
func (p place) isKeyOf(e entry) bool {
	return e.isKey && e.kind == p.kind && slices.Equal(e.path, p.path)
}

// findAll is find for a path that leads through lists. It returns the items of a list at its end.
func findAll(node *yaml.Node, path ...string) []*yaml.Node {
	if len(path) == 0 {
		return []*yaml.Node{find(node)}
	}
	child := find(node, path[0])
	if child == nil {
		return nil
	}
	if child.Kind != yaml.SequenceNode {
		return findAll(child, path[1:]...)
	}
	var found []*yaml.Node
	for _, item := range child.Content {
		found = append(found, findAll(item, path[1:]...)...)
	}
	return found
}

// in returns the values at a place, if it is in a document of this kind.
func (p place) in(kind string, d *yaml.Node) []*yaml.Node {
	if p.kind != kind {
		return nil
	}
	return findAll(d, p.path...)
}
