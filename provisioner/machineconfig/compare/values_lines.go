package compare

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// yamlLine is a line of YAML. actual is SECRET and only compared, so that a hidden value still shows that it differs.
type yamlLine struct{ actual, shown string }

func openLine(text string) yamlLine { return yamlLine{text, text} }

func (l yamlLine) after(prefix string) yamlLine { return yamlLine{prefix + l.actual, prefix + l.shown} }

func hiddenLine(value *yaml.Node) yamlLine {
	return yamlLine{machineconfig.Canonical(value), machineconfig.HiddenValue}
}

// identifying are the keys that tell the entries of a list apart. They come first, so that each difference stands below one.
var identifying = []string{"name", "path", "interface", "device", "destination"}

// member returns the lines of a key with its value.
func member(s machineconfig.Screen, p machineconfig.Place, key string, node *yaml.Node) []yamlLine {
	body, inline := value(s, p, node)
	lines := make([]yamlLine, 0, 1+len(body))
	if inline {
		lines, body = append(lines, body[0].after(key+": ")), body[1:]
	} else {
		lines = append(lines, openLine(key+":"))
	}
	for _, l := range body {
		lines = append(lines, l.after(machineconfig.Indentation))
	}
	return lines
}

// value returns the lines of a value. inline means that the first one belongs into the line of its key.
func value(s machineconfig.Screen, p machineconfig.Place, node *yaml.Node) (lines []yamlLine, inline bool) {
	switch {
	case node.Kind == yaml.MappingNode && len(node.Content) == 0:
		return []yamlLine{openLine("{}")}, true
	case node.Kind == yaml.SequenceNode && len(node.Content) == 0:
		return []yamlLine{openLine("[]")}, true
	case node.Kind == yaml.MappingNode:
		return mapping(s, p, node), false
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			entry, _ := value(s, p, item)
			lines = append(lines, entry[0].after("- "))
			for _, l := range entry[1:] {
				lines = append(lines, l.after(machineconfig.Indentation))
			}
		}
		return lines, false
	case strings.Contains(node.Value, "\n"):
		return text(s, p, node), true
	case node.Kind != yaml.ScalarNode || !s.ShowsValue(p, node):
		return []yamlLine{hiddenLine(node)}, true
	case node.Style != 0:
		return []yamlLine{openLine(strconv.Quote(node.Value))}, true
	}
	return []yamlLine{openLine(node.Value)}, true
}

func mapping(s machineconfig.Screen, p machineconfig.Place, node *yaml.Node) (lines []yamlLine) {
	rank := func(key string) int { return slices.Index(append(slices.Clip(identifying), key), key) }
	keys := machineconfig.KeysOf(node)
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	for _, key := range keys {
		switch below, value := p.Below(key), machineconfig.Find(node, key); {
		case len(p.Path) == 0 && slices.Contains(machineconfig.Header, key): // the path of the key has them
		case s.ShowsKey(below):
			lines = append(lines, member(s, below, key, value)...)
		default:
			lines = append(lines, yamlLine{key + machineconfig.Canonical(value), machineconfig.HiddenName + ": " + machineconfig.HiddenValue})
		}
	}
	return lines
}

// text returns a value with several lines. One without any public line does not even show how many it has.
func text(s machineconfig.Screen, p machineconfig.Place, node *yaml.Node) []yamlLine {
	body, ended := strings.CutSuffix(node.Value, "\n")
	lines, shows := []yamlLine{openLine("|-")}, false
	if ended {
		lines[0] = openLine("|")
	}
	for line := range strings.SplitSeq(body, "\n") {
		if s.ShowsLine(p, line) {
			lines, shows = append(lines, openLine(line)), shows || line != ""
		} else {
			lines = append(lines, yamlLine{line, machineconfig.HiddenValue})
		}
	}
	if !shows || s.IsSecret(p, node.Value) {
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
			if i == 0 || strings.TrimSpace(l.shown) != machineconfig.HiddenValue || l.shown != lines[i-1].shown {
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
		switch isNear := slices.ContainsFunc(all[max(0, i-machineconfig.ContextLines):min(len(all), i+machineconfig.ContextLines+1)], differs); {
		case isNear && isBlank:
			kept = append(kept, line)
		case isNear, indent < depth && !isBlank:
			kept, depth = append(kept, line), indent
		case len(kept) > 0 && kept[len(kept)-1] != " "+machineconfig.Elision:
			kept = append(kept, " "+machineconfig.Elision)
		}
	}
	slices.Reverse(kept)
	return kept
}
