package input

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	yaml4 "go.yaml.in/yaml/v4"
	"gopkg.in/yaml.v3"
)

// Meter checks the documents of a text against the limits of its kind, before a library expands them.
type Meter struct {
	text      Text
	total     *Extent
	documents int
	aliased   int // values
}

// Meter returns a meter that adds to total, so that the limits hold for several files together. total may be nil.
func (t Text) Meter(total *Extent) *Meter {
	if total == nil {
		total = new(Extent)
	}
	return &Meter{text: t, total: total}
}

// YAML parses a part of the text with one document, and returns nil if that is empty. before is the number of lines before it.
func (m *Meter) YAML(part []byte, before int) (*yaml.Node, error) {
	if err := cmp.Or(m.countDocument(), m.checkMarks(part, before)); err != nil {
		return nil, err
	}
	root, failure := parseOne(part, before)
	if failure != nil {
		failure.File = m.text.Name
		return nil, failure
	} else if root == nil {
		return nil, nil //nolint:nilnil // no document
	}
	if err := (walk[yaml.Node]{m, before, viewV3, map[*yaml.Node]Extent{}}).add(root); err != nil {
		return nil, err
	}
	return root, nil
}

// JSON measures one valid JSON value of the text.
func (m *Meter) JSON(value []byte, before int) error {
	if err := cmp.Or(m.countDocument(), m.checkMarks(value, before)); err != nil {
		return err
	}
	e := Extent{bytes: len(value)}
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	for depth := 0; ; e.values, e.depth = e.values+1, max(e.depth, depth) {
		switch token, end := decoder.Token(); {
		case end != nil: // io.EOF
			return m.add(e, before+1)
		case token == json.Delim('['), token == json.Delim('{'):
			depth++
		case token == json.Delim(']'), token == json.Delim('}'):
			depth--
		}
	}
}

func (m *Meter) countDocument() error {
	if m.documents++; m.documents > m.text.kind.documents && m.text.kind.documents > 0 {
		return overLimit(m.text.Name, 0, "has more than %d documents", m.text.kind.documents)
	}
	return nil
}

var marks = []string{"\n", "\r", ",", "[", "{", "- ", "? ", "\u0085", "\u2028", "\u2029"}

func (m *Meter) checkMarks(part []byte, before int) error {
	if len(part) <= maxMarks {
		return nil
	}
	count := 0
	for _, mark := range marks {
		count += bytes.Count(part, []byte(mark))
	}
	if count > maxMarks {
		return overLimit(m.text.Name, before+1, "has more than %d lines, commas and brackets", maxMarks)
	}
	return nil
}

func (m *Meter) add(e Extent, line int) error {
	*m.total = m.total.Plus(e)
	return m.check(*m.total, line)
}

func (m *Meter) check(e Extent, line int) error {
	err := m.text.kind.Check(m.text.Name, e)
	if over, ok := errors.AsType[*Error](err); ok {
		over.Line = line
	}
	return err
}

// view is what the meter needs of a node of either YAML library.
type view[N any] struct {
	line, length            int
	alias                   *N
	content                 []*N
	anchored, mapping, list bool
}

func viewV3(n *yaml.Node) view[yaml.Node] {
	return view[yaml.Node]{n.Line, len(n.Value), n.Alias, n.Content, n.Anchor != "", n.Kind == yaml.MappingNode, n.Kind == yaml.SequenceNode}
}

func viewV4(n *yaml4.Node) view[yaml4.Node] {
	return view[yaml4.Node]{n.Line, len(n.Value), n.Alias, n.Content, n.Anchor != "", n.Kind == yaml4.MappingNode, n.Kind == yaml4.SequenceNode}
}

// walk visits each node once. An alias counts as much as its anchor.
type walk[N any] struct {
	*Meter
	before  int
	viewOf  func(*N) view[N]
	anchors map[*N]Extent // of those that have ended
}

func (w walk[N]) add(root *N) error {
	e, err := w.measure(root)
	if err != nil {
		return err
	}
	return w.Meter.add(e, w.before+w.viewOf(root).line)
}

func (w walk[N]) measure(node *N) (e Extent, err error) {
	n, kind, name := w.viewOf(node), w.text.kind, w.text.Name
	line := w.before + n.line
	switch anchor, ended := w.anchors[n.alias]; {
	case n.alias != nil && !ended:
		return e, aliasError(name, line, "has an alias that contains itself")
	case n.alias != nil:
		if w.aliased += anchor.values; w.aliased > maxAliased {
			return e, aliasError(name, line, fmt.Sprintf("has more than %d values, with its aliases expanded", maxAliased))
		}
		return anchor, nil
	case n.mapping && kind.keys > 0 && len(n.content) > 2*kind.keys:
		return e, overLimit(name, line, "has a mapping with more than %d keys", kind.keys)
	case n.list && kind.items > 0 && len(n.content) > kind.items:
		return e, overLimit(name, line, "has a list with more than %d items", kind.items)
	}
	e = Extent{values: 1, bytes: n.length}
	for _, child := range n.content {
		below, err := w.measure(child)
		if err != nil {
			return e, err
		}
		e = e.Plus(below)
	}
	if n.mapping || n.list {
		e.depth++
	}
	if n.anchored {
		w.anchors[node] = e
	}
	return e, w.check(e, line)
}

func aliasError(name string, line int, problem string) error {
	return &Error{File: name, Line: line, Problem: problem, Hint: "write the values out", Cause: ErrLimit}
}

// MeasureConfig reads a machine config or a patch with the parser of Talos' libraries, so that both see the same. Invalid
// YAML is no error here, because a template need not be valid, and Talos explains the rest.
func MeasureConfig(name string, data []byte) (Extent, error) {
	if len(data) > MaxConfig {
		return Extent{}, overLimit(name, 0, "has %d bytes, but the Talos limit is %d", len(data), MaxConfig)
	}
	text := Text{Name: name, kind: Config}
	m := text.Meter(nil)
	if err := m.checkMarks(data, -1); err != nil {
		return Extent{}, err
	}
	if err := m.talosStream(data, 0); !errors.Is(err, ErrSyntax) {
		return *m.total, err
	}
	if m = text.Meter(nil); json.Valid(data) { // a JSON patch may have escapes that YAML lacks
		err := m.JSON(data, 0)
		if err == nil && m.total.values > 2*maxKeys { // its mappings are not measured one by one
			err = overLimit(name, 0, "is JSON that is not valid YAML, and has more than %d values", 2*maxKeys)
		}
		return *m.total, err
	}
	for before, part := range split(data) { // a library may get one document without the invalid one
		if err := m.talosStream(part, before); err != nil && !errors.Is(err, ErrSyntax) {
			return *m.total, err
		}
	}
	return *m.total, nil
}

func (m *Meter) talosStream(data []byte, before int) (err error) {
	defer func() {
		if recover() != nil { // as in parseOne; unlike after a syntax error, Talos' libraries must not get the text
			err = overLimit(m.text.Name, before+1, "is not valid YAML")
		}
	}()
	w := walk[yaml4.Node]{m, before, viewV4, map[*yaml4.Node]Extent{}} // the decoder keeps anchors across documents
	for decoder := yaml4.NewDecoder(bytes.NewReader(data)); ; {
		var root yaml4.Node
		errSyntax := decoder.Decode(&root)
		if errors.Is(errSyntax, io.EOF) {
			return nil
		}
		if err := m.countDocument(); err != nil {
			return err
		}
		if errSyntax != nil {
			return ErrSyntax
		}
		if err := w.add(&root); err != nil {
			return err
		}
	}
}
