package canonical

import (
	"bytes"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// This file handles the documents, keys and values of a newer Talos, which machinery refuses to load.

// written is a document as it stands in a config.
type written struct {
	kind, name string
	text       []byte
	root       *yaml.Node
	// unknown has the paths that machinery cannot read. An empty one is the whole document, and a list is one key.
	unknown [][]string
}

// ListUnknown names the documents and keys of a config that machinery cannot read. It returns no value (I9).
func ListUnknown(data []byte) (names []string) {
	for _, d := range readWritten(data) {
		for _, path := range d.unknown {
			names = append(names, d.describe(path))
		}
	}

	return names
}

// LoadKnown loads a config without the parts that ListUnknown names. A config that is made from the result must pass
// KeepUnknown before a node gets it. The error may quote the config.
func LoadKnown(data []byte) (config.Provider, error) {
	provider, err := configloader.NewFromBytes(data)
	if err == nil {
		return provider, nil
	}

	var known []written

	for _, d := range readWritten(data) {
		if d.isUnknown(nil) {
			continue
		}

		for _, path := range d.unknown {
			d.set(path, nil)
		}

		known = append(known, d)
	}

	text, errJoin := joinWritten(known)
	if errJoin != nil || len(known) == 0 {
		return nil, err
	}

	return configloader.NewFromBytes(text)
}

// KeepUnknown adds to a wanted config what machinery cannot read of the running one, and names what it has added. A part that
// is unknown in the wanted config too stays as it is written there, because its author knows it.
func KeepUnknown(running, wanted []byte) (merged []byte, kept []string, err error) {
	sources := slices.DeleteFunc(readWritten(running), func(d written) bool { return d.unknown == nil })
	if len(sources) == 0 {
		return wanted, nil, nil
	}

	documents := readWritten(wanted)

	for _, source := range sources {
		i := slices.IndexFunc(documents, func(d written) bool { return d.kind == source.kind && d.name == source.name })
		if i < 0 {
			documents = append(documents, source)
			kept = append(kept, source.describe(nil))

			continue
		}

		for _, path := range source.unknown {
			if !documents[i].isUnknown(path) {
				documents[i].set(path, valueAt(source.root, path))
				kept = append(kept, source.describe(path))
			}
		}
	}

	if len(kept) == 0 {
		return wanted, nil, nil
	}

	merged, err = joinWritten(documents)

	return merged, kept, err
}

// readWritten returns nothing for a text that is not a config.
func readWritten(data []byte) (all []written) {
	for d := range input.Documents(data) {
		if d.Err != nil || !isMapping(d.Root) {
			return nil
		}

		typed := decodeOnce(d.Text)
		w := written{kind: typed.kind, name: typed.name, text: d.Text, root: d.Root}

		if typed.unknown != nil {
			w.unknown = w.findUnknown()
		}

		all = append(all, w)
	}

	return all
}

// findUnknown asks machinery for one key at a time, because its errors name no path for a value that it does not know.
func (w written) findUnknown() [][]string {
	root := expandAliases(w.root, deepestValue)
	headerKeys := []string{"apiVersion", "kind", "name"}

	header := without(root, slices.DeleteFunc(keysOf(root), func(key string) bool { return slices.Contains(headerKeys, key) })...)
	if w.kind == Legacy {
		header = with(nil, []string{"machine"}, object())
	}

	var search func(path []string, value *yaml.Node) [][]string

	search = func(path []string, value *yaml.Node) (found [][]string) {
		if loadsWith(header, path, value) {
			return nil
		}

		if isMapping(value) && loadsWith(header, path, object()) {
			for _, key := range keysOf(value) {
				found = append(found, search(append(slices.Clip(path), key), lookUp(value, key))...)
			}
		}

		if found == nil {
			return [][]string{path}
		}

		return found
	}

	return search(nil, root)
}

// loadsWith reports whether machinery loads a document that has only one value beside its header.
func loadsWith(header *yaml.Node, path []string, value *yaml.Node) bool {
	root := merged(header, value)
	if len(path) > 0 {
		root = with(header, path, value)
	}

	text, err := yaml.Marshal(root)
	if err == nil {
		_, err = load(text)
	}

	return err == nil
}

// deepestValue ends an alias that contains itself.
const deepestValue = 32

// expandAliases returns a copy in which each value can be moved without its anchor.
func expandAliases(node *yaml.Node, depth int) *yaml.Node {
	if depth == 0 {
		return node
	}

	if node.Kind == yaml.AliasNode {
		return expandAliases(node.Alias, depth-1)
	}

	expanded := *node
	expanded.Anchor = ""
	expanded.Content = each(node.Content, func(child *yaml.Node) *yaml.Node { return expandAliases(child, depth-1) })

	return &expanded
}

func valueAt(root *yaml.Node, path []string) *yaml.Node {
	value := expandAliases(root, deepestValue)
	for _, key := range path {
		value = lookUp(value, key)
	}

	return value
}

func (w written) isUnknown(path []string) bool {
	return slices.ContainsFunc(w.unknown, func(other []string) bool { return slices.Equal(other, path) })
}

// set replaces the value at a path. A nil value removes the key.
func (w *written) set(path []string, value *yaml.Node) {
	w.text = nil

	if len(path) == 0 {
		w.root = value

		return
	}

	w.root = with(expandAliases(w.root, deepestValue), path, value)
}

func (w written) describe(path []string) string {
	return Change{Kind: w.kind, Name: w.name, Path: path}.String()
}

// joinWritten keeps the text of the documents that have not changed.
func joinWritten(documents []written) ([]byte, error) {
	texts := make([][]byte, 0, len(documents))

	for _, d := range documents {
		text := d.text
		if text == nil {
			var err error
			if text, err = yaml.Marshal(d.root); err != nil {
				return nil, errIncomplete
			}
		}

		if !bytes.HasSuffix(text, []byte("\n")) {
			text = append(slices.Clip(text), '\n')
		}

		texts = append(texts, text)
	}

	return bytes.Join(texts, []byte("---\n")), nil
}
