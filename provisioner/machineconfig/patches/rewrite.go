package patches

import (
	"cmp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// ControlPlanesOnly precedes the documents of a replacement that a worker must not get.
const ControlPlanesOnly = "# in a separate patch that only control planes read, as in controlplane/\n"

// Hidden takes the place of a value that is not shown.
const Hidden = "…"

// Shows reports whether a value of a patch may be shown, with all that is below it.
type Shows func(kind string, path []string, value *yaml.Node) bool

// Replacement is a part of a patch in the other form.
type Replacement struct {
	// Text is YAML. It is empty if nothing has to be written.
	Text string
	// Notes are about the values that the other form lacks.
	Notes []string
	// Alternative is another remedy than Text. It may be empty.
	Alternative string
}

// Hint tells a person what to do with the keys or documents that are replaced.
func (r Replacement) Hint() string {
	switch {
	case r.Text != "" && r.Alternative != "":
		return strings.Join(append(slices.Clone(r.Notes), r.Alternative, "otherwise write this instead:\n\n"+r.Text), "; ")
	case r.Text != "":
		return strings.Join(append(slices.Clone(r.Notes), "write this instead:\n\n"+r.Text), "; ")
	case len(r.Notes) > 0:
		return strings.Join(r.Notes, "; ")
	}
	return "remove it: the config already has these values"
}

func (r *Replacement) note(text string) {
	if !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}

// Keys returns the outermost keys of the conflicts that a v1alpha1 patch has and that apply.
func Keys(root *yaml.Node, applies func(Conflict) bool) (keys []string) {
	root = clone(root)
	found := slices.DeleteFunc(Conflicts(), func(c Conflict) bool { return lookUp(root, c.Path()...) == nil || !applies(c) })
	for _, c := range found {
		if !slices.Contains(keys, c.Key) && !slices.ContainsFunc(found, func(outer Conflict) bool { return outer.Key != c.Key && outer.Covers(c.Key) }) {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

// drafts are the documents of a replacement, for all nodes and for control planes.
type drafts map[bool][]*yaml.Node

// of returns the document of a conflict, which it may have to begin.
func (d drafts) of(c Conflict) *yaml.Node {
	for _, root := range d[c.ControlPlane] {
		if textAt(root, "kind") == c.Kind && textAt(root, "name") == c.Name {
			return root
		}
	}
	root := mapping(plain("apiVersion"), plain("v1alpha1"), plain("kind"), plain(c.Kind))
	if c.Name != "" {
		put(root, []string{"name"}, plain(c.Name))
	}
	d[c.ControlPlane] = append(d[c.ControlPlane], root)
	return root
}

// addEach adds a document for each item of a list. The deletion of a list deletes the generated document.
func (d drafts) addEach(c Conflict, list *yaml.Node) {
	items := list.Content
	if list.Kind != yaml.SequenceNode {
		items = []*yaml.Node{list}
	}
	for _, item := range items {
		named := c
		if named.Name = cmp.Or(textAt(item, "name"), c.Name, Hidden); item.Kind != yaml.MappingNode {
			named.Name = Hidden
		}
		root := d.of(named)
		for i := 0; i+1 < len(item.Content); i += 2 {
			put(root, []string{item.Content[i].Value}, item.Content[i+1])
		}
	}
}

func (d drafts) text() string {
	var texts []string
	for _, controlPlane := range []bool{false, true} {
		for i, root := range d[controlPlane] {
			if lookUp(root, directive) != nil { // Talos ignores the rest
				root.Content = append(header(root), plain(directive), plain(deletion))
			}
			if texts = append(texts, encode(root)); controlPlane && i == 0 {
				texts[len(texts)-1] = ControlPlanesOnly + encode(root)
			}
		}
	}
	return strings.Join(texts, "---\n")
}

func headerKeys() []string { return []string{"apiVersion", "kind", "name"} }

func header(root *yaml.Node) (content []*yaml.Node) {
	for _, key := range headerKeys() {
		if value := lookUp(root, key); value != nil {
			content = append(content, plain(key), value)
		}
	}
	return content
}

func textAt(node *yaml.Node, key string) string {
	if value := lookUp(node, key); value != nil {
		return value.Value
	}
	return ""
}

func encode(root *yaml.Node) string {
	var text strings.Builder
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	_ = e.Encode(root) // the nodes were parsed, or are plain texts
	return text.String()
}

// take removes a value from a patch, and returns it in the other form. was and becomes are the sides of a literal.
// It returns nil if nothing is to be written.
func take(root *yaml.Node, path []string, was, becomes string, convert func(*yaml.Node) *yaml.Node, shows Shows) *yaml.Node {
	kind, value := cmp.Or(textAt(root, "kind"), string(Legacy)), lookUp(root, path...)
	if value == nil || was != "" && !isValue(value, was) {
		return nil
	}
	switch remove(root, path); {
	case was != "" && becomes == "":
		return nil
	case was != "":
		return plain(becomes)
	case !shows(kind, path, value):
		return plain(Hidden)
	case convert != nil:
		return convert(value)
	}
	return value
}

// ToDocuments returns the documents that replace some keys of a v1alpha1 patch.
func ToDocuments(root *yaml.Node, keys []string, shows Shows) Replacement {
	root, documents := clone(root), drafts{}
	conflicts := slices.DeleteFunc(Conflicts(), func(c Conflict) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return Conflict{Key: key}.Covers(c.Key) })
	})
	for _, c := range conflicts {
		for _, m := range c.Moves {
			switch value := take(root, c.from(m), m.Old, m.New, m.forth, shows); {
			case value == nil:
			case m.each:
				documents.addEach(c, value)
			default:
				put(documents.of(c), m.To, value)
			}
		}
	}
	r := Replacement{Text: documents.text()}
	for _, key := range keys {
		left := lookUp(root, strings.Split(key, ".")...)
		i := slices.IndexFunc(conflicts, func(c Conflict) bool { return c.Key == key && c.Note != "" })
		switch {
		case left == nil:
		case i >= 0 && len(conflicts[i].Moves) == 0:
			r.note(key + ": " + conflicts[i].Note)
		case len(left.Content) == 0:
		case i >= 0:
			r.note(key + "." + left.Content[0].Value + " cannot be moved: " + conflicts[i].Note)
		default:
			r.note(key + "." + left.Content[0].Value + " cannot be moved")
		}
	}
	return r
}

// ToLegacy returns the v1alpha1 patch that replaces some documents.
func ToLegacy(documents []*yaml.Node, shows Shows) Replacement {
	var r Replacement
	legacy := mapping()
	for _, root := range documents {
		root = clone(root)
		kind := textAt(root, "kind")
		for _, c := range Conflicts() {
			if c.Kind != kind {
				continue
			}
			if len(c.Moves) == 0 {
				r.note("instead of " + kind + ", set " + c.Key)
				root.Content = header(root)
			}
			for _, m := range c.Moves {
				moveBack(root, legacy, c, m, shows)
			}
		}
		for _, key := range headerKeys() {
			remove(root, []string{key})
		}
		if len(root.Content) > 0 {
			r.note(root.Content[0].Value + " of " + kind + " has no equivalent")
		}
	}
	if len(legacy.Content) > 0 {
		r.Text = encode(legacy)
	}
	return r
}

func moveBack(root, legacy *yaml.Node, c Conflict, m Move, shows Shows) {
	switch {
	case m.each:
		item := mapping(root.Content...)
		root.Content, item.Content = header(root), slices.Clone(item.Content)
		remove(item, []string{"apiVersion"})
		if remove(item, []string{"kind"}); !shows(c.Kind, nil, item) {
			item = plain(Hidden)
		}
		list := cmp.Or(lookUp(legacy, c.from(m)...), &yaml.Node{Kind: yaml.SequenceNode})
		list.Content = append(list.Content, item)
		put(legacy, c.from(m), list)
	case len(m.To) > 0 && (c.Name == "" || c.Name == textAt(root, "name")):
		if value := take(root, m.To, m.New, m.Old, m.back, shows); value != nil {
			put(legacy, c.from(m), value)
		}
	}
}
