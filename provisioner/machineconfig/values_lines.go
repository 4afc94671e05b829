package machineconfig

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
	"gopkg.in/yaml.v3"
)

const (
	// hiddenValue takes the place of a value that may be secret, and elision that of lines that are the same.
	hiddenValue, elision = "(hidden)", "…"
	// contextLines is how many equal lines stand before and after a difference.
	contextLines = 2
	indentation  = "  "
)

// yamlLine is a line of YAML. actual is SECRET and only compared, so that a hidden value still shows that it differs.
type yamlLine struct{ actual, shown string }

func openLine(text string) yamlLine { return yamlLine{text, text} }

func (l yamlLine) after(prefix string) yamlLine { return yamlLine{prefix + l.actual, prefix + l.shown} }

func hiddenLine(value *yaml.Node) yamlLine { return yamlLine{canonical(value), hiddenValue} }

// identifying are the keys that tell the entries of a list apart. They come first, so that each difference stands below one.
var identifying = []string{"name", "path", "interface", "device", "destination"}

// member returns the lines of a key with its value.
func (s screen) member(p place, key string, value *yaml.Node) []yamlLine {
	body, inline := s.value(p, value)
	lines := make([]yamlLine, 0, 1+len(body))
	if inline {
		lines, body = append(lines, body[0].after(key+": ")), body[1:]
	} else {
		lines = append(lines, openLine(key+":"))
	}
	for _, l := range body {
		lines = append(lines, l.after(indentation))
	}
	return lines
}

// value returns the lines of a value. inline means that the first one belongs into the line of its key.
func (s screen) value(p place, node *yaml.Node) (lines []yamlLine, inline bool) {
	switch {
	case node.Kind == yaml.MappingNode && len(node.Content) == 0:
		return []yamlLine{openLine("{}")}, true
	case node.Kind == yaml.SequenceNode && len(node.Content) == 0:
		return []yamlLine{openLine("[]")}, true
	case node.Kind == yaml.MappingNode:
		return s.mapping(p, node), false
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			entry, _ := s.value(p, item)
			lines = append(lines, entry[0].after("- "))
			for _, l := range entry[1:] {
				lines = append(lines, l.after(indentation))
			}
		}
		return lines, false
	case strings.Contains(node.Value, "\n"):
		return s.text(p, node), true
	case node.Kind != yaml.ScalarNode || !s.showsValue(p, node):
		return []yamlLine{hiddenLine(node)}, true
	case node.Style != 0:
		return []yamlLine{openLine(strconv.Quote(node.Value))}, true
	}
	return []yamlLine{openLine(node.Value)}, true
}

func (s screen) mapping(p place, node *yaml.Node) (lines []yamlLine) {
	rank := func(key string) int { return slices.Index(append(slices.Clip(identifying), key), key) }
	keys := keysOf(node)
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	for _, key := range keys {
		switch below, value := p.below(key), find(node, key); {
		case len(p.path) == 0 && slices.Contains(header, key): // the path of the key has them
		case s.showsKey(below):
			lines = append(lines, s.member(below, key, value)...)
		default:
			lines = append(lines, yamlLine{key + canonical(value), hiddenName + ": " + hiddenValue})
		}
	}
	return lines
}

// text returns a value with several lines. One without any public line does not even show how many it has.
func (s screen) text(p place, node *yaml.Node) []yamlLine {
	body, ended := strings.CutSuffix(node.Value, "\n")
	lines, shows := []yamlLine{openLine("|-")}, false
	if ended {
		lines[0] = openLine("|")
	}
	for line := range strings.SplitSeq(body, "\n") {
		if s.showsLine(p, line) {
			lines, shows = append(lines, openLine(line)), shows || line != ""
		} else {
			lines = append(lines, yamlLine{line, hiddenValue})
		}
	}
	if !shows || s.isSecret(p, node.Value) {
		return []yamlLine{hiddenLine(node)}
	}
	return lines
}

// unified returns the lines that differ with their context. Each begins with "-", "+" or a space.
func unified(before, after []yamlLine) []string {
	actual := func(lines []yamlLine) []string {
		texts := make([]string, 0, len(lines))
		for _, l := range lines {
			texts = append(texts, l.actual)
		}
		return texts
	}
	var all []string
	add := func(mark string, lines []yamlLine) {
		for i, l := range lines {
			if i == 0 || strings.TrimSpace(l.shown) != hiddenValue || l.shown != lines[i-1].shown {
				all = append(all, mark+l.shown)
			}
		}
	}
	next := 0
	for _, d := range lcs.DiffLines(actual(before), actual(after)) {
		add(" ", after[next:d.ReplStart])
		add("-", before[d.Start:d.End])
		add("+", after[d.ReplStart:d.ReplEnd])
		next = d.ReplEnd
	}
	add(" ", after[next:])
	return withoutDistant(all)
}

// withoutDistant keeps the differences, the lines around them, and the keys and entries that they stand below.
func withoutDistant(all []string) []string {
	differs := func(line string) bool { return line[0] != ' ' }
	var kept []string
	depth := 0 // a line that is indented less is above a kept one
	for i, line := range slices.Backward(all) {
		indent := len(line[1:]) - len(strings.TrimLeft(line[1:], " "))
		isBlank := indent == len(line)-1
		switch isNear := slices.ContainsFunc(all[max(0, i-contextLines):min(len(all), i+contextLines+1)], differs); {
		case isNear && isBlank:
			kept = append(kept, line)
		case isNear, indent < depth && !isBlank:
			kept, depth = append(kept, line), indent
		case len(kept) > 0 && kept[len(kept)-1] != " "+elision:
			kept = append(kept, " "+elision)
		}
	}
	slices.Reverse(kept)
	return kept
}
