package patches

import (
	"cmp"
	"slices"
	"strings"
)

// sweep removes the entries that the moves have emptied, and notes the keys that are left in a section. It reports
// whether it has removed one.
func (v *mover) sweep(e *entry, path []string) (changed bool) {
	owners := findOwners(v.rows, path)
	if e.isItem() && !e.opened && slices.ContainsFunc(owners, func(c Conflict) bool { return c.Key == Files }) {
		return false // files do not depend on each other, so this one stays alone
	}
	if len(owners) > 0 {
		v.open(e)
	}
	emptied := e.opened && (len(owners) > 0 || len(e.children) > 0)
	for _, child := range e.children {
		if !child.taken && len(owners) > 0 && child.key() == directive {
			drop(child) // what the generated config had there is no longer a key
			changed = true
		} else if !child.taken {
			changed = v.sweep(child, append(slices.Clone(path), cmp.Or(child.key(), "{{ }}"))) || changed
		}
		emptied = emptied && child.taken
	}
	switch {
	case emptied && len(path) > 0:
		e.dissolve()
		changed = true
	case !e.opened:
		v.noteStuck(owners, path)
	}
	if changed && len(v.result.Kinds) == 0 && len(owners) > 0 {
		v.result.Kinds = append(v.result.Kinds, owners[0].Kind)
	}
	return changed
}

func (v *mover) noteStuck(owners []Conflict, path []string) {
	for _, c := range owners {
		v.result.Stuck[c.Kind] = cmp.Or(v.result.Stuck[c.Kind], c.Key+firstBelow(path, c))
	}
}

// firstBelow returns the key below a section that a path has, unless the operator has chosen it and it may be secret.
func firstBelow(path []string, c Conflict) string {
	if below := path[len(c.Path()):]; len(below) > 0 && plainText.MatchString(below[0]) && !strings.ContainsAny(below[0], "./_") {
		return "." + below[0]
	}
	return ""
}

// findOwners returns the innermost rows whose keys cover a path.
func findOwners(all []Conflict, path []string) (rows []Conflict) {
	for _, c := range all {
		switch {
		case !c.Covers(strings.Join(path, ".")):
		case len(rows) == 0 || len(c.Key) > len(rows[0].Key):
			rows = append(rows[:0], c)
		case c.Key == rows[0].Key:
			rows = append(rows, c)
		}
	}
	return rows
}

// dissolve removes an empty entry. Its comments go to the document that has its content.
func (e *entry) dissolve() {
	comments := e.take().comments()
	for _, child := range e.children {
		for _, l := range child.above {
			if l.statement {
				e.above = append(e.above, l)
			} else if strings.TrimSpace(l.text) != "" {
				comments = append(comments, line{text: strings.TrimSpace(l.text), scope: l.scope})
			}
		}
	}
	if e.target == nil {
		e.above = append(e.above, comments...)
		return
	}
	e.target.comments = append(comments, e.target.comments...)
}
