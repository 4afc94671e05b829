package patches

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// line is a line of a patch in which placeholders stand for the actions of a template.
type line struct {
	text  string
	scope scope
	// statement means that it prints nothing, as a declaration or a comment of the template does.
	statement bool
	// shift is how far it has moved to the right.
	shift int
}

// control is an if, with or range whose actions have lines to themselves.
type control struct {
	heads        []string   // the action that begins each branch
	declarations [][]string // of each branch
	end          string
}

type branch struct {
	*control
	index int
}

// scope has the branches around a line, from the outermost.
type scope []branch

func (s scope) shared(other scope) scope {
	i := 0
	for i < min(len(s), len(other)) && s[i] == other[i] {
		i++
	}
	return s[:i:i]
}

// actions are those of a template, by the number in their placeholder.
type actions []string

var (
	action      = regexp.MustCompile("(?s)\\{\\{-? ?/\\*.*?\\*/ ?-?\\}\\}|\\{\\{(?:\"(?:[^\"\\\\\n]|\\\\.)*\"|`[^`]*`|.)*?\\}\\}")
	placeholder = regexp.MustCompile(`__action(\d+)__`)
	declaration = regexp.MustCompile(`^\$\w*\s*:?=`)
	indentation = regexp.MustCompile(`\b(n?indent +)(\d+)`)
	rightTrim   = regexp.MustCompile(` -\}\}(\s*)$`)
)

func (a *actions) hide(text string) string {
	*a = append(*a, text)
	return fmt.Sprintf("__action%d__", len(*a)-1)
}

// restore returns a line with its actions. What they indent moves with the line.
func (a actions) restore(text string, shift int) string {
	return placeholder.ReplaceAllStringFunc(text, func(found string) string {
		return indentation.ReplaceAllStringFunc(a.behind(found), func(call string) string {
			m := indentation.FindStringSubmatch(call)
			if width, _ := strconv.Atoi(m[2]); shift != 0 {
				return m[1] + strconv.Itoa(max(0, width+shift))
			}
			return call
		})
	})
}

func (a actions) behind(text string) string {
	if i, err := strconv.Atoi(placeholder.FindStringSubmatch(text)[1]); err == nil && i < len(a) {
		return a[i]
	}
	return text
}

// pipeline returns what is between the braces, if a text is one action.
func (a actions) pipeline(text string) (string, bool) {
	if text = strings.TrimSpace(text); text == "" || placeholder.FindString(text) != text {
		return "", false
	}
	inner := strings.TrimSuffix(strings.TrimPrefix(a.behind(text), "{{"), "}}")
	return strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(inner, "- "), " -")), true
}

func (a actions) keyword(text string) string {
	pipeline, _ := a.pipeline(text)
	word, _, _ := strings.Cut(strings.NewReplacer("(", " ", "\n", " ").Replace(pipeline), " ")
	return word
}

// balanced reports whether the control structures that begin in a line end in it.
func (a actions) balanced(text string) bool {
	depth := 0
	for _, found := range placeholder.FindAllString(text, -1) {
		switch a.keyword(found) {
		case "if", "with", "range":
			depth++
		case "end":
			depth--
		case "else", "break", "continue":
			if depth == 0 {
				return false
			}
		case "define", "block":
			return false
		}
		if depth < 0 {
			return false
		}
	}
	return depth == 0
}

var errControl = errors.New("a control structure of its template does not begin and end on lines of its own")

// readLines returns the lines of a patch, without those of its control structures.
func readLines(text string, template bool) (lines []line, a actions, err error) {
	if placeholder.MatchString(text) {
		return nil, nil, errors.New("it has a word of the form __action1__")
	}
	if template {
		text = action.ReplaceAllStringFunc(text, a.hide)
	}
	var open scope
	for text := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		pipeline, _ := a.pipeline(text)
		switch word, last := a.keyword(text), len(open)-1; {
		case word == "if", word == "with", word == "range":
			open = append(slices.Clone(open), branch{control: &control{heads: []string{text}, declarations: [][]string{nil}}})
		case word == "else" && last >= 0:
			c := open[last].control
			c.heads, c.declarations = append(c.heads, text), append(c.declarations, nil)
			open = append(open[:last:last], branch{c, len(c.heads) - 1})
		case word == "end" && last >= 0:
			open[last].end, open = text, open[:last:last]
		case !a.balanced(text):
			return nil, nil, errControl
		default:
			declares := declaration.MatchString(pipeline)
			if declares && last >= 0 {
				open[last].declarations[open[last].index] = append(open[last].declarations[open[last].index], text)
			}
			lines = append(lines, line{text: text, scope: open, statement: declares || strings.HasPrefix(pipeline, "/*") || word == "fail"})
		}
	}
	if len(open) > 0 {
		return nil, nil, errControl
	}
	return lines, a, nil
}

// writer puts the control structures around lines.
type writer struct {
	text    strings.Builder
	actions actions
	// elsewhere means that the lines are not in their old place. A branch then repeats its declarations, and no action trims
	// the line after it.
	elsewhere bool
	open      scope
	shifts    []int // of each open branch
}

func (a actions) write(lines []line, elsewhere bool) string {
	w := writer{actions: a, elsewhere: elsewhere}
	for _, l := range lines {
		w.enter(l)
		w.text.WriteString(a.restore(shifted(l.text, l.shift), l.shift) + "\n")
	}
	w.enter(line{})
	return w.text.String()
}

// enter ends the branches that a line is not in, and begins those that it is in.
func (w *writer) enter(l line) {
	s := l.scope
	for same := len(w.open.shared(s)); len(w.open) > same; {
		last := len(w.open) - 1
		if b := w.open[last]; last == same && last < len(s) && s[last].control == b.control && s[last].index > b.index {
			w.open = w.open[:last]
			w.begin(s[last], b.index+1)
			break
		}
		w.control(w.open[last].end)
		w.open, w.shifts = w.open[:last], w.shifts[:last]
	}
	for len(w.open) < len(s) {
		b, shift := s[len(w.open)], l.shift
		if w.elsewhere && l.text == separator {
			shift = -indentOf(b.heads[0])
		}
		w.shifts = append(w.shifts, shift)
		w.begin(b, 0)
	}
}

// begin writes the head of a branch, and those of the empty branches before it.
func (w *writer) begin(b branch, from int) {
	w.control(b.heads[from : b.index+1]...)
	if w.open = append(w.open, b); w.elsewhere {
		w.control(b.declarations[b.index]...)
	}
}

func (w *writer) control(texts ...string) {
	for _, text := range texts {
		if text = w.actions.restore(shifted(text, w.shifts[len(w.shifts)-1]), 0); w.elsewhere {
			text = rightTrim.ReplaceAllString(text, " }}$1")
		}
		w.text.WriteString(text + "\n")
	}
}

func indentOf(text string) int { return len(text) - len(strings.TrimLeft(text, " ")) }

func shifted(text string, by int) string {
	if text == "" {
		return ""
	}
	return strings.Repeat(" ", max(0, indentOf(text)+by)) + strings.TrimLeft(text, " ")
}
