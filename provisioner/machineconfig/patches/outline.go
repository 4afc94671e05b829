package patches

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// entry is a key or a list item of a patch, as it is written. A YAML library cannot read a template, and would not keep
// the layout. So an entry is only lines, until it is opened.
type entry struct {
	above  []line // comments and blank lines
	scope  scope
	indent int
	// head is "key:" or "-". It is empty for a line that is neither, such as an action that prints several keys.
	head string
	rest string // of the first line
	body []line

	opened   bool
	children []*entry
	foot     []line
	// taken means that only its lines above are left.
	taken bool
	// target is the first document that got something from below it.
	target *draft
}

const indentStep = 2

var (
	keyHead    = regexp.MustCompile(`^("(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^\s"'\[{#].*?) *:(\s|$)`)
	itemHead   = regexp.MustCompile(`^-(\s|$)`)
	endComment = regexp.MustCompile(`^\s*("(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|.*?)(\s+#.*)?\s*$`)
	plainText  = regexp.MustCompile(`^[A-Za-z_$][\w./-]*$`)
)

func newEntry(key, value string, s scope) *entry {
	return &entry{head: key + ":", rest: strings.TrimRight(" "+value, " "), scope: s}
}

func (l line) isTrivia() bool {
	text := strings.TrimSpace(l.text)
	return l.statement || text == "" || text[0] == '#'
}

func (e *entry) isItem() bool { return e.head == "-" }

func (e *entry) key() string { return unquoted(strings.TrimSpace(strings.TrimSuffix(e.head, ":"))) }

func unquoted(text string) string {
	var value string
	if strings.IndexAny(text, `"'`) == 0 && yaml.Unmarshal([]byte(text), &value) == nil {
		return value
	}
	return text
}

// value returns the first line's value as it is written, and the comment after it.
func (e *entry) value() (value, comment string) {
	if strings.HasPrefix(strings.TrimSpace(e.rest), "#") {
		return "", e.rest
	}
	m := endComment.FindStringSubmatch(e.rest)
	if m == nil {
		return e.rest, ""
	}
	return m[1], m[2]
}

// setValue replaces the value, and keeps the comment.
func (e *entry) setValue(value string) {
	_, comment := e.value()
	e.rest, e.body, e.opened = strings.TrimRight(" "+value, " ")+comment, nil, false
}

// depth returns the indentation that a line has when it is rendered.
func (a actions) depth(l line) int {
	pipeline, _ := a.pipeline(l.text)
	if m := indentation.FindStringSubmatch(pipeline); m != nil {
		width, _ := strconv.Atoi(m[2])
		return width
	}
	return indentOf(l.text)
}

// open returns the keys or items of an entry. It has none if it is a scalar.
func (a actions) open(e *entry) []*entry {
	if !e.opened && a.unfold(e) {
		e.opened = true
		e.children, e.foot = a.split(e.body)
	}
	return slices.DeleteFunc(slices.Clone(e.children), func(child *entry) bool { return child.taken })
}

// unfold moves a value that begins in the first line into the body, in block style. It reports whether it is a collection.
func (a actions) unfold(e *entry) bool {
	value, _ := e.value()
	first := value
	if i := slices.IndexFunc(e.body, func(l line) bool { return !l.isTrivia() }); value == "" && i >= 0 {
		first = strings.TrimSpace(e.body[i].text)
	}
	switch {
	case strings.IndexAny(first, "{[") == 0:
		return e.unfoldFlow()
	case e.isItem() && keyHead.MatchString(value):
		e.body, e.rest = slices.Insert(slices.Clone(e.body), 0, line{text: strings.Repeat(" ", e.indent+1) + e.rest, scope: e.scope}), ""
		return true
	}
	return value == ""
}

func (e *entry) unfoldFlow() bool {
	root := e.parse()
	if root == nil {
		return false
	}
	comment := root.LineComment
	root.Style, root.LineComment = 0, ""
	if e.rest, e.body = strings.TrimRight(" "+comment, " "), nil; len(root.Content) > 0 {
		e.body = linesOf(encode(root), e.indent+indentStep, e.scope)
	}
	return true
}

// parse returns the value of an entry, or nil if it has control structures or is not YAML.
func (e *entry) parse() *yaml.Node {
	text := strings.Repeat(" ", max(0, e.indent+len(e.head))) + e.rest + "\n"
	for _, l := range e.body {
		if l.statement || !slices.Equal(l.scope, e.scope) {
			return nil
		}
		text += l.text + "\n"
	}
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content) == 0 {
		return nil
	}
	root := document.Content[0]
	root.HeadComment = strings.TrimSpace(document.HeadComment + "\n" + root.HeadComment)
	root.FootComment = strings.TrimSpace(root.FootComment + "\n" + document.FootComment)
	return root
}

func linesOf(text string, indent int, s scope) (lines []line) {
	for text := range strings.Lines(text) {
		lines = append(lines, line{text: shifted(strings.TrimSuffix(text, "\n"), indent), scope: s})
	}
	return lines
}

// split returns the entries of a block, and the comments after them.
func (a actions) split(lines []line) (entries []*entry, pending []line) {
	var last *entry
	for _, l := range lines {
		depth, text := a.depth(l), strings.TrimLeft(l.text, " ")
		switch {
		case l.isTrivia() && (last == nil || l.statement || text == "" || depth <= last.indent):
			pending = append(pending, l)
		case last != nil && (depth > last.indent || depth == last.indent && itemHead.MatchString(text) && !last.isItem() && last.head != ""):
			last.body, pending = append(append(last.body, pending...), l), nil
		default:
			last = &entry{above: pending, scope: l.scope, indent: depth, rest: l.text}
			if m := keyHead.FindStringSubmatch(text); itemHead.MatchString(text) {
				last.head, last.rest = "-", text[1:]
			} else if m != nil {
				last.head = strings.TrimSuffix(m[0], m[2])
				last.rest = text[len(last.head):]
			}
			entries, pending = append(entries, last), nil
		}
	}
	return entries, pending
}

// lines returns an entry at an indentation.
func (e *entry) lines(indent int) []line {
	shift := indent - e.indent
	lines := moved(e.above, shift)
	switch {
	case e.taken:
		return lines
	case e.head != "":
		lines = append(lines, line{text: strings.Repeat(" ", e.indent) + e.head + e.rest, scope: e.scope, shift: shift})
	case e.rest != "":
		lines = append(lines, line{text: e.rest, scope: e.scope, shift: shift})
	}
	if !e.opened {
		return append(lines, moved(e.body, shift)...)
	}
	for _, child := range e.children {
		lines = append(lines, child.lines(child.indent+shift)...)
	}
	return append(lines, moved(e.foot, shift)...)
}

func moved(lines []line, by int) []line {
	lines = slices.Clone(lines)
	for i := range lines {
		lines[i].shift += by
	}
	return lines
}

// take removes an entry from its place, and returns it. The statements above it stay.
func (e *entry) take() *entry {
	c := *e
	c.above = slices.DeleteFunc(slices.Clone(e.above), func(l line) bool { return l.statement })
	e.above, e.taken = slices.DeleteFunc(slices.Clone(e.above), func(l line) bool { return !l.statement }), true
	return &c
}

// comments returns the comments of an entry that is not written, without those of its children.
func (e *entry) comments() (lines []line) {
	_, comment := e.value()
	for _, l := range slices.Concat(e.above, []line{{text: comment, scope: e.scope}}, e.foot) {
		if l.text = strings.TrimSpace(l.text); l.text != "" && !l.statement {
			lines = append(lines, l)
		}
	}
	return lines
}

var alias = regexp.MustCompile(`(^|[\s\[{,])\*[\w-]+`)

// expandAliases rewrites a document with aliases, because an anchor may move to another file.
func (e *entry) expandAliases() {
	if !slices.ContainsFunc(e.body, func(l line) bool { return alias.MatchString(l.text) }) {
		return
	}
	var plain any
	if root := e.parse(); root != nil && root.Decode(&plain) == nil && expand(root) { // Decode refuses cycles and excess
		e.body = linesOf(encode(root), 0, e.scope)
	}
}

func expand(node *yaml.Node) (found bool) {
	node.Anchor = ""
	for i, child := range node.Content {
		if child.Kind == yaml.AliasNode {
			node.Content[i], found = clone(child), true
			node.Content[i].LineComment = child.LineComment
		}
		found = expand(node.Content[i]) || found
	}
	if i := indexOf(node, "<<"); i >= 0 && node.Content[i+1].Kind == yaml.MappingNode {
		merged := node.Content[i+1].Content
		node.Content = slices.Delete(node.Content, i, i+2)
		for pair := range slices.Chunk(merged, 2) {
			if indexOf(node, pair[0].Value) < 0 {
				node.Content = append(node.Content, pair...)
			}
		}
	}
	return found
}
