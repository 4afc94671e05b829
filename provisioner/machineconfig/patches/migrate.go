package patches

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Migration moves the v1alpha1 keys of a patch into their documents. It keeps comments, the actions of a template, and
// the text of all that does not move. Only the whole config shows whether the result means the same.
type Migration struct {
	// Template means that the text has actions.
	Template bool
	// Split separates the documents that only a control plane may get.
	Split bool
	// Keep has the kinds whose keys stay.
	Keep []string

	// The other fields say what only the whole configs show.

	// Obsolete has the keys that are dropped instead of moved, and the kinds whose deletion is dropped.
	Obsolete []string
	// WipesDisk means that a node has machine.install.wipe: true.
	WipesDisk bool
	// DiskSelector is what several patches make of machine.install.diskSelector. Their expressions would not be merged.
	DiskSelector *yaml.Node
	// GainsAutoHostname means that the generated config had no HostnameConfig, and now has one with auto.
	GainsAutoHostname bool
	// OwnEndpoint means that the cluster's endpoint is not the generated one.
	OwnEndpoint bool
	// Manifests has the source of each manifest of the cluster by its name. Apply adds those that it names. It may be nil.
	Manifests map[string]string
}

// Migrated is the result of a Migration.
type Migrated struct {
	// Text is the patch. ControlPlane has the documents that Split has separated.
	Text, ControlPlane string
	// Empty means that Text has nothing but comments and actions without an effect.
	Empty bool
	// Kinds are those whose keys have moved.
	Kinds []string
	// Stuck has a key without an equivalent for each kind that has one. The texts are only usable without any.
	Stuck map[string]string
}

// ErrJSONPatch means that a patch is a list of operations.
var ErrJSONPatch = errors.New("it is a JSON patch, which Talos does not apply to a config with several documents")

const separator = "---"

var separatorLine = regexp.MustCompile(`^---(\s|$)`)

// mover has the state of one Migration.
type mover struct {
	actions
	options Migration
	rows    []Conflict
	result  Migrated
	drafts  []*draft
	// current are the drafts of the document that is read, by kind and name.
	current map[string]*draft
}

// Apply migrates a patch. The error says why the text cannot be edited, and has nothing of it.
func (m Migration) Apply(text string) (Migrated, error) {
	lines, a, err := readLines(text, m.Template)
	if err != nil {
		return Migrated{}, err
	}
	if m.Manifests == nil {
		m.Manifests = map[string]string{}
	}
	v := mover{actions: a, options: m, result: Migrated{Text: text, Stuck: map[string]string{}}}
	v.rows = slices.DeleteFunc(Table(), func(c Conflict) bool { return slices.Contains(m.Keep, c.Kind) })
	var rest []line
	heading := max(0, slices.IndexFunc(lines, func(l line) bool { return !l.isTrivia() && l.text != separator || l.statement || len(l.scope) > 0 }))
	comment, lines := a.write(lines[:heading], false), lines[heading:]
	for len(lines) > 0 {
		end := 1 + slices.IndexFunc(lines[1:], func(l line) bool { return separatorLine.MatchString(l.text) })
		if end == 0 {
			end = len(lines)
		}
		left, err := v.document(lines[:end])
		if err != nil {
			return Migrated{}, err
		}
		rest, lines = append(rest, left...), lines[end:]
	}
	if len(v.result.Kinds) > 0 {
		v.write(rest, m.Split)
		v.result.keepHeading(comment)
	}
	return v.result, nil
}

// keepHeading puts the comment with which a file began above what is left of the file.
func (m *Migrated) keepHeading(comment string) {
	if m.Empty && m.ControlPlane != "" {
		m.ControlPlane = comment + m.ControlPlane
	} else {
		m.Text = comment + m.Text
	}
}

func (v *mover) write(rest []line, split bool) {
	documents := map[bool][]line{}
	for _, d := range v.drafts {
		documents[split && d.controlPlane] = append(documents[split && d.controlPlane], d.lines()...)
	}
	join := func(before, documents []line) string {
		if len(documents) > 0 && !slices.ContainsFunc(before, func(l line) bool { return !l.isTrivia() }) && len(documents[0].scope) == 0 {
			documents = documents[1:] // the first needs no separator
		}
		return rightTrim.ReplaceAllString(v.actions.write(before, false), " }}$1") + v.actions.write(documents, true)
	}
	v.result.Empty = len(documents[false]) == 0 && !slices.ContainsFunc(rest, func(l line) bool {
		return !l.isTrivia() && l.text != separator || v.keyword(l.text) == "fail"
	})
	v.result.Text = join(rest, documents[false])
	if len(documents[true]) > 0 {
		repeated := slices.DeleteFunc(slices.Clone(rest), func(l line) bool { return !l.statement && !v.result.Empty })
		v.result.ControlPlane = join(repeated, documents[true])
	}
}

// document moves the keys of one document, and returns what is left of it.
func (v *mover) document(lines []line) ([]line, error) {
	start, root := []line(nil), &entry{indent: -indentStep, body: lines}
	if separatorLine.MatchString(lines[0].text) {
		start, root.body = lines[:1], lines[1:]
	}
	if len(root.body) > 0 {
		root.scope = root.body[0].scope
	}
	root.expandAliases()
	switch keys := v.open(root); {
	case slices.ContainsFunc(keys, (*entry).isItem):
		return nil, ErrJSONPatch
	case v.isDeletion(root) && slices.Contains(v.options.Obsolete, v.textBelow(root, "kind")):
		v.noteMoved(v.textBelow(root, "kind"))
		return slices.DeleteFunc(slices.Clone(lines), func(l line) bool { return !l.statement }), nil
	case len(v.find(root, "kind")) > 0:
		if v.options.GainsAutoHostname && v.disableAutoHostname(root) {
			return slices.Concat(start, root.lines(root.indent)), nil
		}
		return lines, nil
	}
	first := len(v.drafts)
	changed := v.moveKeys(root)
	if v.sweep(root, nil) || changed {
		slices.SortStableFunc(v.drafts[first:], func(a, b *draft) int { return cmp.Compare(a.position, b.position) })
		if lines = root.lines(root.indent); slices.ContainsFunc(lines, func(l line) bool { return !l.isTrivia() }) {
			return slices.Concat(start, lines), nil
		}
	}
	return lines, nil
}

// moveKeys makes all moves in a v1alpha1 document, and reports whether there was one.
func (v *mover) moveKeys(root *entry) bool {
	v.current = map[string]*draft{}
	if v.options.OwnEndpoint {
		v.copyEndpointToIssuer(root)
	}
	changed := v.extract(root)
	for _, c := range v.rows {
		changed = v.section(root, c) || changed
	}
	for _, d := range v.current {
		if !v.options.WipesDisk {
			d.disableWipe()
		}
	}
	return changed
}

func (v *mover) noteMoved(kind string) {
	if !slices.Contains(v.result.Kinds, kind) {
		v.result.Kinds = append(v.result.Kinds, kind)
	}
}

// trail is an entry with those around it, from the root.
type trail []*entry

func (t trail) last() *entry { return t[len(t)-1] }

// find returns the entries at a path. The branches of a template may each have one.
func (v *mover) find(e *entry, path ...string) []trail {
	if len(path) == 0 {
		return []trail{{e}}
	}
	var found []trail
	for _, child := range v.open(e) {
		if child.head != "" && child.key() == path[0] {
			for _, below := range v.find(child, path[1:]...) {
				found = append(found, append(trail{e}, below...))
			}
		}
	}
	return found
}

// peek is find that leaves the layout as it is.
func (v *mover) peek(e *entry, path ...string) []trail {
	return v.find(&entry{scope: e.scope, indent: e.indent, head: e.head, rest: e.rest, body: e.body}, path...)
}

func (v *mover) isDeletion(e *entry) bool { return len(v.peek(e, directive)) > 0 }

// section makes the moves of a row, and reports whether there was one.
func (v *mover) section(root *entry, c Conflict) (changed bool) {
	for _, m := range slices.Concat(c.Moves, c.Proven) {
		for _, t := range v.find(root, c.from(m)...) {
			if m.each {
				changed = v.moveEach(t, c, m) || changed
				continue
			}
			changed = v.move(t, m, func() *draft { return v.draftOf(c, t) }) || changed
		}
	}
	if changed {
		v.noteMoved(c.Kind)
	}
	return changed
}

func (v *mover) draftOf(c Conflict, t trail) *draft {
	id := fmt.Sprint(c.Kind, c.Name, c.ControlPlane)
	if v.current[id] == nil {
		if v.current[id] = v.newDraft(c, t); c.Name != "" {
			v.current[id].name = newEntry("name", c.Name, t.last().scope)
		}
	}
	return v.current[id]
}

func (v *mover) newDraft(c Conflict, t trail) *draft {
	const depth, width = 3, 64
	d := &draft{kind: c.Kind, controlPlane: c.ControlPlane}
	for i := range depth {
		if d.position *= width; i+1 < len(t) {
			d.position += slices.Index(t[i].children, t[i+1])
		}
	}
	v.drafts = append(v.drafts, d)
	return d
}

// move makes one move, and reports whether it was possible.
func (v *mover) move(t trail, m Move, into func() *draft) bool {
	e := t.last()
	switch {
	case (m.Old != "" || m.rewrite != nil) && v.isDeletion(e), len(m.To) == 0 && m.Old == "":
		drop(e)
		return true
	case len(e.children) > 0 && len(v.open(e)) == 0: // all its keys have gone elsewhere
		return false
	case m.Old != "":
		return v.moveLiteral(t, m, into)
	case m.rewrite != nil && !m.rewrite(v, t):
		return false
	}
	v.put(t, m, into(), e.take())
	return true
}

func (v *mover) put(t trail, m Move, d *draft, value *entry) {
	for _, e := range t {
		e.target = cmp.Or(e.target, d)
	}
	if slices.Equal(m.To, []string{"name"}) {
		d.name = value
		return
	}
	if d.root.put(m.To, value); m.with[0] != "" {
		d.root.put(m.with[:1], newEntry(m.with[0], m.with[1], value.scope))
	}
}

// moveLiteral moves a value that only matters if it is a certain one. If a template prints it, that becomes a condition.
func (v *mover) moveLiteral(t trail, m Move, into func() *draft) bool {
	e := t.last()
	value, _ := e.value()
	pipeline, printed := v.pipeline(unquoted(value))
	switch {
	case printed && m.New == "", !printed && !isValue(plain(unquoted(value)), m.Old):
		return false
	case m.New == "":
		drop(e)
		return true
	}
	taken := e.take()
	if taken.setValue(m.New); printed {
		head := v.hide(fmt.Sprintf("{{- if eq (print (%s)) %q }}", pipeline, m.Old))
		taken.scope = append(slices.Clone(e.scope), branch{control: &control{heads: []string{head}, declarations: [][]string{nil}, end: v.hide("{{- end }}")}})
	}
	v.put(t, m, into(), taken)
	return true
}

// drop removes an entry that needs no equivalent. It still has its comments.
func drop(e *entry) {
	comments := e.take().comments()
	e.above = append(e.above, comments...)
}

// moveEach makes a document of each item of a list, or of each key of a mapping.
func (v *mover) moveEach(list trail, c Conflict, m Move) (changed bool) {
	if v.isDeletion(list.last()) && c.Name != "" { // the generated document is the only item
		list.last().setValue(deletion)
		return v.move(list, Move{To: []string{directive}}, func() *draft { return v.draftOf(c, list) })
	}
	for _, element := range v.open(list.last()) {
		if element.head == "" || element.key() == directive {
			continue
		}
		t := append(slices.Clone(list), element)
		name, named := v.nameOf(element, m)
		if !named {
			continue
		}
		var d *draft
		into := func() *draft {
			if d == nil {
				d = v.newDraft(c, t)
				d.name = name
			}
			return d
		}
		for _, f := range v.fieldsOf(element, m) {
			for _, below := range v.find(element, strings.FieldsFunc(f.From, func(r rune) bool { return r == '.' })...) {
				changed = v.move(slices.Concat(list, below), f, into) || changed
			}
		}
	}
	return changed
}

// nameOf returns the name for the document of an element, or nil if one of its fields is the name.
func (v *mover) nameOf(element *entry, m Move) (_ *entry, ok bool) {
	switch {
	case !element.isItem():
		return newEntry("name", strings.TrimSuffix(element.head, ":"), element.scope), true
	case m.name == nil:
		return nil, true
	}
	name := m.name(v, element)
	return newEntry("name", name, element.scope), name != ""
}

func (v *mover) fieldsOf(element *entry, m Move) []Move {
	if m.fields != nil {
		return append(same(directive), m.fields...)
	}
	var keys []string
	for _, child := range v.open(element) {
		if child.head != "" && !child.isItem() {
			keys = append(keys, child.key())
		}
	}
	return same(keys...)
}
