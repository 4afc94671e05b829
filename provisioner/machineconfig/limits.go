package machineconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	yaml4 "go.yaml.in/yaml/v4"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// The limits of a config and of its patches. Talos' libraries have none: they expand aliases, recurse, and compare each
// key, list item or document with all others. BenchmarkPatchSizes shows their cost up to the limits.
const (
	maxDepth     = 64
	maxValues    = 100_000 // with aliases expanded, as in the inventory
	maxKeys      = 2_000   // of one mapping
	maxItems     = 5_000   // of one list
	maxDocuments = 1_000
	maxPatches   = 256 // of one node
	// maxMarks bounds the work of the parser, which runs before values can be counted. Every value needs a mark.
	maxMarks = 300_000
)

// extent is how large a text is with its aliases expanded.
type extent struct{ values, bytes, depth int }

func (e extent) plus(other extent) extent {
	return extent{e.values + other.values, e.bytes + other.bytes, max(e.depth, other.depth)}
}

func (e extent) check() error {
	switch {
	case e.depth > maxDepth:
		return fmt.Errorf("is nested deeper than %d levels", maxDepth)
	case e.values > maxValues:
		return fmt.Errorf("has more than %d values, with its aliases expanded", maxValues)
	case e.bytes > maxConfig:
		return fmt.Errorf("has more than %d MiB, with its aliases expanded", maxConfig>>20)
	}
	return nil
}

// extents spares parsing a shared patch once more for each node.
var extents = memo.Table[extent]{Keep: 5 * time.Minute, Size: 4096}

// withinLimits returns the extent of a part, or an error if no library may see it.
func withinLimits(n inventory.Node, p part) (extent, error) {
	e, err := extents.Get(memo.KeyOf(p.data), func() (extent, error) { return measure(p.data) })
	return e, overLimit(n, p, err)
}

func overLimit(n inventory.Node, p part, err error) error {
	if err == nil {
		return nil
	}
	return problem(n, p.field, inventory.RuleConfigLimit, "make it smaller; see "+wording.ManualURL("limits.md"), "%s %w", p.file, err)
}

// measure reads a text with the parser of Talos' libraries, so that both see the same. Invalid YAML is no error here.
func measure(data []byte) (extent, error) {
	marks := 0
	for _, mark := range []string{"\n", "\r", ",", "[", "{", "- ", "? ", "\u0085", "\u2028", "\u2029"} {
		marks += bytes.Count(data, []byte(mark))
	}
	switch {
	case len(data) > maxConfig:
		return extent{}, fmt.Errorf("has %d bytes, but the Talos limit is %d", len(data), maxConfig)
	case marks > maxMarks:
		return extent{}, fmt.Errorf("has more than %d lines, commas and brackets", maxMarks)
	}
	var m meter
	err := m.stream(data)
	if !errors.Is(err, errNotYAML) {
		return m.total, err
	}
	if json.Valid(data) { // a JSON patch may have escapes that YAML lacks
		return measureJSON(data)
	}
	m = meter{}
	for _, text := range split(data) { // a library may get one document without the invalid one
		if err := m.stream(text); err != nil && !errors.Is(err, errNotYAML) {
			return m.total, err
		}
	}
	return m.total, nil
}

var errNotYAML = errors.New("it is not YAML")

// meter adds up the documents of a text.
type meter struct {
	total     extent
	documents int
	anchors   map[*yaml4.Node]extent // of those that have ended
}

func (m *meter) stream(data []byte) (err error) {
	defer func() {
		if recover() != nil { // see anyYAML
			err = errors.New("is not valid YAML")
		}
	}()
	m.anchors = map[*yaml4.Node]extent{}
	for decoder := yaml4.NewDecoder(bytes.NewReader(data)); ; {
		var root yaml4.Node
		errSyntax := decoder.Decode(&root)
		if errors.Is(errSyntax, io.EOF) {
			return nil
		}
		if m.documents++; m.documents > maxDocuments {
			return fmt.Errorf("has more than %d documents", maxDocuments)
		}
		if errSyntax != nil {
			return errNotYAML
		}
		e, err := m.node(&root)
		if m.total = m.total.plus(e); err != nil {
			return err
		}
		if err := m.total.check(); err != nil {
			return err
		}
	}
}

// node visits each node once. An alias counts as much as its anchor.
func (m *meter) node(n *yaml4.Node) (e extent, err error) {
	switch anchor, ended := m.anchors[n.Alias]; {
	case n.Kind == yaml4.AliasNode && !ended:
		return e, fmt.Errorf("has an alias in line %d that contains itself", n.Line)
	case n.Kind == yaml4.AliasNode:
		return anchor, nil
	case n.Kind == yaml4.MappingNode && len(n.Content) > 2*maxKeys:
		return e, fmt.Errorf("has a mapping with more than %d keys in line %d", maxKeys, n.Line)
	case len(n.Content) > maxItems:
		return e, fmt.Errorf("has a list with more than %d items in line %d", maxItems, n.Line)
	}
	e = extent{values: 1, bytes: len(n.Value)}
	for _, child := range n.Content {
		below, err := m.node(child)
		if err != nil {
			return e, err
		}
		e = e.plus(below)
	}
	if n.Kind == yaml4.MappingNode || n.Kind == yaml4.SequenceNode {
		e.depth++
	}
	if n.Anchor != "" {
		m.anchors[n] = e
	}
	return e, e.check()
}

// measureJSON needs valid JSON.
func measureJSON(data []byte) (e extent, err error) {
	e.bytes = len(data)
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	for depth := 0; err == nil; err = e.check() {
		token, end := decoder.Token()
		switch {
		case end != nil:
			return e, nil //nolint:nilerr // io.EOF
		case token == json.Delim('['), token == json.Delim('{'):
			depth++
		case token == json.Delim(']'), token == json.Delim('}'):
			depth--
		}
		e.values, e.depth = e.values+1, max(e.depth, depth)
		if e.values > 2*maxKeys { // its mappings are not measured one by one
			return e, fmt.Errorf("is JSON that is not valid YAML, and has more than %d values", 2*maxKeys)
		}
	}
	return e, err
}
