package machineconfig

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// Entry is a key or a value somewhere in a config or a patch.
type Entry struct {
	Place // of the value; lists are no part of it
	Node  *yaml.Node
	IsKey bool
	Line  int
}

// String names a key for a message.
func (p Place) String() string {
	if p.Kind == MainKind {
		return strings.Join(p.Path, ".")
	}
	return strings.Join(p.Path, ".") + " of " + p.Kind
}

// entriesOf returns the keys and values of a text in their order. It leaves out invalid documents.
func entriesOf(data []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for d := range input.Documents(data) {
			if d.Err == nil && !WalkEntries(Place{Kind: kindOf(d.Root)}, d.Root, d.Before, yield) {
				return
			}
		}
	}
}

// WalkEntries yields node and all keys and values below it, and returns false once yield does. before is added to each line number.
func WalkEntries(p Place, node *yaml.Node, before int, yield func(Entry) bool) bool {
	if !yield(Entry{Place: p, Node: node, Line: before + node.Line}) {
		return false
	}
	for i, child := range node.Content {
		below := p
		if node.Kind == yaml.MappingNode {
			below.Path = append(slices.Clip(p.Path), node.Content[i-i%2].Value)
		}
		if node.Kind == yaml.MappingNode && i%2 == 0 {
			if !yield(Entry{below, child, true, before + child.Line}) {
				return false
			}
		} else if !WalkEntries(below, child, before, yield) {
			return false
		}
	}
	return true
}

// Origin is the place in a file from which a config has an entry.
type Origin struct {
	Part
	Entry
}

// prefix returns "FILE:LINE: ".
func (o Origin) prefix() string {
	if o.File == InventoryPart { // nobody can look at its lines
		return o.File + ": "
	}
	return o.File + ":" + strconv.Itoa(o.Line) + ": "
}

// originOf looks for an entry in the files of a config. The last file has the last word.
func originOf(parts []Part, matches func(Entry) bool) (Origin, bool) {
	for _, p := range slices.Backward(parts) {
		for e := range entriesOf(p.Data) {
			if matches(e) {
				return Origin{p, e}, true
			}
		}
	}
	return Origin{}, false
}

// isKeyOf reports whether an entry is the key of a place.
func (p Place) isKeyOf(e Entry) bool {
	return e.IsKey && e.Kind == p.Kind && slices.Equal(e.Path, p.Path)
}

// FindAll is find for a path that leads through lists. It returns the items of a list at its end.
func FindAll(node *yaml.Node, path ...string) []*yaml.Node {
	if len(path) == 0 {
		return []*yaml.Node{Find(node)}
	}
	child := Find(node, path[0])
	if child == nil {
		return nil
	}
	if child.Kind != yaml.SequenceNode {
		return FindAll(child, path[1:]...)
	}
	var found []*yaml.Node
	for _, item := range child.Content {
		found = append(found, FindAll(item, path[1:]...)...)
	}
	return found
}

// in returns the values at a place, if it is in a document of this kind.
func (p Place) in(kind string, d *yaml.Node) []*yaml.Node {
	if p.Kind != kind {
		return nil
	}
	return FindAll(d, p.Path...)
}
