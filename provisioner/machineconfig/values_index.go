package machineconfig

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// index is what a config or a patch contains, for deciding what a diff may show. Lists are no part of its places.
type index struct {
	// keys are the places that it sets, and leaves their values.
	keys   map[string]bool
	leaves map[leaf]bool
	// lines has the line of each key, by the name of its document.
	lines map[leaf]int
	// wholes are deleted or replaced with all that is below them. copies get a value from elsewhere.
	wholes []wholePlace
	copies []place
	// texts are its values and the words in them that may be secrets by themselves.
	texts map[string]bool
	// phrases are its values of one line that are long enough to be recognized inside of others.
	phrases []string
	// madeKeys are the keys that a template has made of secret data.
	madeKeys []string
	// partial means that it could not be read to its end.
	partial bool
	steps   int
}

// leaf is a value, or one line of it, at a place.
type leaf struct{ at, value string }

type wholePlace struct {
	place
	name string
	line int
}

const (
	// Shorter values than these are in unrelated ones by chance.
	shortestText, shortestPhrase = 4, 6
	// A word may be a secret from this length if it has a digit, and from twice of it otherwise.
	shortestWord = 8
	// The limits of an index hold for a text whose aliases contain themselves or multiply.
	maxIndexSteps, maxIndexDepth = 1 << 20, 200
)

// grammar are keys whose values are words of Talos. Secret sources have them in common with all others.
var grammar = []string{"apiVersion", "kind", "version", "$patch", "op", "permissions"}

func (p place) joined() string { return p.kind + "\x00" + strings.Join(p.path, "\x00") }

func (p place) below(key string) place { return place{p.kind, append(slices.Clip(p.path), key)} }

func (p place) last() string {
	if len(p.path) == 0 {
		return ""
	}
	return p.path[len(p.path)-1]
}

func newIndex() *index {
	return &index{keys: map[string]bool{}, leaves: map[leaf]bool{}, lines: map[leaf]int{}, texts: map[string]bool{}}
}

// indexOf reads a config, a strategic patch, a JSON patch or a secrets bundle.
func indexOf(data []byte) *index {
	x := newIndex()
	for d := range input.Documents(data) {
		switch {
		case d.Err != nil:
			x.partial = true
		case d.Root.Kind == yaml.SequenceNode:
			x.addOperations(d.Root, d.Before)
		default:
			x.addDocument(document{kind: kindOf(d.Root), root: d.Root, before: d.Before})
		}
	}
	return x
}

// position is where a walk through a document is.
type position struct {
	place
	name          string
	before, depth int
}

func (x *index) addDocument(d document) {
	top := position{place: place{kind: d.kind}, name: d.id().name, before: d.before}
	x.lines[leaf{top.joined(), top.name}] = d.before + d.root.Line
	x.add(top, d.root)
}

// addOperations reads a JSON patch (RFC 6902).
func (x *index) addOperations(list *yaml.Node, before int) {
	for _, operation := range list.Content {
		target := position{before: before}
		target.place, _ = pointerTarget(scalar(operation, "path"))
		for i := range target.path {
			x.keys[place{mainKind, target.path[:i+1]}.joined()] = true
		}
		x.wholes = append(x.wholes, wholePlace{target.place, "", before + operation.Line})
		if value := find(operation, "value"); value != nil {
			x.add(target, value)
		} else if scalar(operation, "from") != "" {
			x.copies = append(x.copies, target.place)
		}
	}
}

// pointerTarget returns the place of a JSON pointer (RFC 6901), and whether it ends with an item of a list.
func pointerTarget(pointer string) (p place, isItem bool) {
	p.kind = mainKind
	unescape := strings.NewReplacer("~1", "/", "~0", "~")
	for key := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		_, err := strconv.Atoi(key)
		if isItem = err == nil || key == "-"; !isItem {
			p = p.below(unescape.Replace(key))
		}
	}
	return p, isItem
}

func (x *index) add(p position, node *yaml.Node) {
	if p.depth, x.steps = p.depth+1, x.steps+1; p.depth > maxIndexDepth || x.steps > maxIndexSteps {
		x.partial = true
		return
	}
	switch node.Kind {
	case yaml.AliasNode:
		x.add(p, node.Alias)
	case yaml.ScalarNode:
		x.addValue(p.place, node.Value)
	case yaml.MappingNode:
		for i := 0; i+1 < len(node.Content); i += 2 {
			x.add(x.addKey(p, find(node.Content[i])), node.Content[i+1])
		}
	case yaml.SequenceNode, yaml.DocumentNode:
		for _, item := range node.Content {
			x.add(p, item)
		}
	}
}

// addKey returns the position of the key's value.
func (x *index) addKey(p position, key *yaml.Node) position {
	switch line := p.before + key.Line; {
	case key.ShortTag() == "!!merge":
		return p
	case key.Value == "$patch":
		x.wholes = append(x.wholes, wholePlace{p.place, p.name, line})
		p.place = p.below(key.Value)
	default:
		p.place = p.below(key.Value)
		if id := p.joined(); x.lines[leaf{id, p.name}] == 0 {
			x.keys[id], x.lines[leaf{id, p.name}] = true, line
		}
	}
	return p
}

func (x *index) addValue(p place, value string) {
	id := p.joined()
	x.leaves[leaf{id, value}] = true
	if slices.Contains(grammar, p.last()) || value == "true" || value == "false" {
		return
	}
	if strings.Contains(value, "\n") {
		for line := range strings.SplitSeq(value, "\n") {
			x.leaves[leaf{id + "\n", line}] = true
		}
	}
	x.addText(value)
	if decoded, err := base64.StdEncoding.DecodeString(value); err == nil { // the documents of Talos 1.14 have the PEM of a bundle as text
		x.addText(string(decoded))
	}
}

func (x *index) addText(text string) {
	if text = strings.TrimSpace(text); len(text) < shortestText || x.texts[text] {
		return
	}
	if x.texts[text] = true; len(text) >= shortestPhrase && !strings.Contains(text, "\n") {
		x.phrases = append(x.phrases, text)
	}
	for word := range strings.FieldsFuncSeq(text, endsWord) {
		if len(word) >= 2*shortestWord || len(word) >= shortestWord && strings.ContainsFunc(word, unicode.IsDigit) {
			x.texts[word] = true
		}
	}
}

func endsWord(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(`"'=:,;@/?&()[]{}<>`, r)
}

// covers reports whether the source has a say in the value at a place.
func (x *index) covers(p place) bool {
	return x.partial || x.keys[p.joined()] || slices.ContainsFunc(x.wholes, func(w wholePlace) bool { return w.contains(p) })
}

// quotedIn reports whether a text repeats one of the source's values.
func (x *index) quotedIn(text string) bool {
	if x.texts[strings.TrimSpace(text)] {
		return true
	}
	for word := range strings.FieldsFuncSeq(text, endsWord) {
		if x.texts[word] {
			return true
		}
	}
	return slices.ContainsFunc(x.phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
}

// includes reports whether a text is a part of one of the source's values.
func (x *index) includes(text string) bool {
	if len(text) < shortestPhrase {
		return false
	}
	for whole := range x.texts {
		if strings.Contains(whole, text) {
			return true
		}
	}
	return false
}

// lineOf returns the line that sets or removes a key, or 0.
func (x *index) lineOf(p place, name string, removed bool) int {
	if line := x.lines[leaf{p.joined(), name}]; line > 0 && !removed {
		return line
	}
	for _, w := range slices.Backward(x.wholes) {
		if w.name == name && (w.contains(p) || p.contains(w.place)) {
			return w.line
		}
	}
	return 0
}
