package patches

import (
	"slices"
	"strings"
)

// draft is a document that a migration writes.
type draft struct {
	kind         string
	controlPlane bool
	comments     []line
	name         *entry // nil if the kind has one document
	root         field
	// position is that of its first value in the patch.
	position int
}

// field is a value that has moved, or a new mapping around such values.
type field struct {
	key    string
	value  *entry
	fields []*field
}

func (f *field) put(path []string, value *entry) {
	i := slices.IndexFunc(f.fields, func(known *field) bool {
		return known.key == path[0] && (known.value == nil || slices.Equal(known.value.scope, value.scope))
	})
	switch {
	case len(path) > 1 && (i < 0 || f.fields[i].value != nil):
		f.fields = append(f.fields, &field{key: path[0]})
		f.fields[len(f.fields)-1].put(path[1:], value)
	case len(path) > 1:
		f.fields[i].put(path[1:], value)
	case i < 0 || path[0] != directive:
		if value.key() != path[0] {
			value.head = path[0] + ":"
		}
		f.fields = append(f.fields, &field{key: path[0], value: value})
	}
}

// scope returns the branches that are around all values.
func (f *field) scope() (s scope) {
	if f.value != nil {
		return f.value.scope
	}
	for i, below := range f.fields {
		if i == 0 {
			s = below.scope()
		}
		s = s.shared(below.scope())
	}
	return s
}

func (f *field) lines(indent int) (lines []line) {
	for _, below := range f.fields {
		if below.value == nil {
			lines = append(lines, line{text: strings.Repeat(" ", indent) + below.key + ":", scope: below.scope()})
			lines = append(lines, below.lines(indent+indentStep)...)
			continue
		}
		own := below.value.lines(indent)
		for i := range below.value.above { // a comment may have stood before the branch of its key
			own[i].scope = below.value.scope
		}
		lines = append(lines, own...)
	}
	return lines
}

func (d *draft) lines() (lines []line) {
	s := d.root.scope()
	if d.name != nil {
		if len(d.root.fields) == 0 {
			s = d.name.scope
		}
		d.name.head, d.name.scope = "name:", s
		d.root.fields = slices.Insert(d.root.fields, 0, &field{key: "name", value: d.name})
	}
	if slices.ContainsFunc(d.root.fields, func(f *field) bool { return f.key == directive && slices.Equal(f.scope(), s) }) {
		d.root.fields = slices.DeleteFunc(d.root.fields, func(f *field) bool { // Talos ignores them
			ignored := f.key != directive && f.key != "name"
			if ignored && f.value != nil {
				d.comments = append(d.comments, f.value.comments()...)
			}
			return ignored
		})
	}
	lines = append(lines, line{text: separator, scope: s})
	for _, l := range d.comments {
		lines = append(lines, line{text: l.text, scope: s})
	}
	lines = append(lines, linesOf("apiVersion: v1alpha1\nkind: "+d.kind, 0, s)...)
	body := d.root.lines(0)
	for len(body) > 0 && strings.TrimSpace(body[0].text) == "" {
		body = body[1:]
	}
	return append(lines, body...)
}
