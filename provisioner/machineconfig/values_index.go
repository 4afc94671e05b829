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

// Index is what a config or a patch contains, for deciding what a diff may show. Lists are no part of its places.
type Index struct {
	// Keys are the places that it sets, and leaves their values.
	Keys   map[string]bool
	leaves map[leaf]bool
	// lines has the line of each key, by the name of its document.
	lines map[leaf]int
	// wholes are deleted or replaced with all that is below them. copies get a value from elsewhere.
	wholes []wholePlace
	copies []Place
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
	Place
	name string
	line int
}

const (
	// Shorter values than these are in unrelated ones by chance.
	shortestText, shortestPhrase = 4, 6
	// ShortestWord is the length from which a word with a digit may be a secret. Other words need twice of it.
	ShortestWord = 8
	// The limits of an index hold for a text whose aliases contain themselves or multiply.
	maxIndexSteps, maxIndexDepth = 1 << 20, 200
)

// Grammar are keys whose values are words of Talos. Secret sources have them in common with all others.
var Grammar = []string{"apiVersion", "kind", "version", "$patch", "op", "permissions"}

// Joined returns the place as a map key.
func (p Place) Joined() string { return p.Kind + "\x00" + strings.Join(p.Path, "\x00") }

// Below returns the place of a key in the mapping at p.
func (p Place) Below(key string) Place { return Place{p.Kind, append(slices.Clip(p.Path), key)} }

// Last returns the innermost key, or "" for a whole document.
func (p Place) Last() string {
	if len(p.Path) == 0 {
		return ""
	}
	return p.Path[len(p.Path)-1]
}

func newIndex() *Index {
	return &Index{Keys: map[string]bool{}, leaves: map[leaf]bool{}, lines: map[leaf]int{}, texts: map[string]bool{}}
}

// indexOf reads a config, a strategic patch, a JSON patch or a secrets bundle.
func indexOf(data []byte) *Index {
	x := newIndex()
	for d := range input.Documents(data) {
		switch {
		case d.Err != nil:
			x.partial = true
		case d.Root.Kind == yaml.SequenceNode:
			x.addOperations(d.Root, d.Before)
		default:
			x.addDocument(Document{Kind: kindOf(d.Root), Root: d.Root, before: d.Before})
		}
	}
	return x
}

// position is where a walk through a document is.
type position struct {
	Place
	name          string
	before, depth int
}

func (x *Index) addDocument(d Document) {
	top := position{Place: Place{Kind: d.Kind}, name: d.ID().Name, before: d.before}
	x.lines[leaf{top.Joined(), top.name}] = d.before + d.Root.Line
	x.add(top, d.Root)
}

// addOperations reads a JSON patch (RFC 6902).
func (x *Index) addOperations(list *yaml.Node, before int) {
	for _, operation := range list.Content {
		target := position{before: before}
		target.Place, _ = pointerTarget(Scalar(operation, "path"))
		for i := range target.Path {
			x.Keys[Place{MainKind, target.Path[:i+1]}.Joined()] = true
		}
		x.wholes = append(x.wholes, wholePlace{target.Place, "", before + operation.Line})
		if value := Find(operation, "value"); value != nil {
			x.add(target, value)
		} else if Scalar(operation, "from") != "" {
			x.copies = append(x.copies, target.Place)
		}
	}
}

// pointerTarget returns the place of a JSON pointer (RFC 6901), and whether it ends with an item of a list.
func pointerTarget(pointer string) (p Place, isItem bool) {
	p.Kind = MainKind
	unescape := strings.NewReplacer("~1", "/", "~0", "~")
	for key := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		_, err := strconv.Atoi(key)
		if isItem = err == nil || key == "-"; !isItem {
			p = p.Below(unescape.Replace(key))
		}
	}
	return p, isItem
}

func (x *Index) add(p position, node *yaml.Node) {
	if p.depth, x.steps = p.depth+1, x.steps+1; p.depth > maxIndexDepth || x.steps > maxIndexSteps {
		x.partial = true
		return
	}
	switch node.Kind {
	case yaml.AliasNode:
		x.add(p, node.Alias)
	case yaml.ScalarNode:
		x.addValue(p.Place, node.Value)
	case yaml.MappingNode:
		for i := 0; i+1 < len(node.Content); i += 2 {
			x.add(x.addKey(p, Find(node.Content[i])), node.Content[i+1])
		}
	case yaml.SequenceNode, yaml.DocumentNode:
		for _, item := range node.Content {
			x.add(p, item)
		}
	}
}

// addKey returns the position of the key's value.
func (x *Index) addKey(p position, key *yaml.Node) position {
	switch line := p.before + key.Line; {
	case key.ShortTag() == "!!merge":
		return p
	case key.Value == "$patch":
		x.wholes = append(x.wholes, wholePlace{p.Place, p.name, line})
		p.Place = p.Below(key.Value)
	default:
		p.Place = p.Below(key.Value)
		if id := p.Joined(); x.lines[leaf{id, p.name}] == 0 {
			x.Keys[id], x.lines[leaf{id, p.name}] = true, line
		}
	}
	return p
}

func (x *Index) addValue(p Place, value string) {
	id := p.Joined()
	x.leaves[leaf{id, value}] = true
	if slices.Contains(Grammar, p.Last()) || value == "true" || value == "false" {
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

func (x *Index) addText(text string) {
	if text = strings.TrimSpace(text); len(text) < shortestText || x.texts[text] {
		return
	}
	if x.texts[text] = true; len(text) >= shortestPhrase && !strings.Contains(text, "\n") {
		x.phrases = append(x.phrases, text)
	}
	for word := range strings.FieldsFuncSeq(text, EndsWord) {
		if len(word) >= 2*ShortestWord || len(word) >= ShortestWord && strings.ContainsFunc(word, unicode.IsDigit) {
			x.texts[word] = true
		}
	}
}

// EndsWord reports whether r separates the words of a value, as in a URL or a command line.
func EndsWord(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(`"'=:,;@/?&()[]{}<>`, r)
}

// covers reports whether the source has a say in the value at a place.
func (x *Index) covers(p Place) bool {
	return x.partial || x.Keys[p.Joined()] || slices.ContainsFunc(x.wholes, func(w wholePlace) bool { return w.Contains(p) })
}

// QuotedIn reports whether a text repeats one of the source's values.
func (x *Index) QuotedIn(text string) bool {
	if x.texts[strings.TrimSpace(text)] {
		return true
	}
	for word := range strings.FieldsFuncSeq(text, EndsWord) {
		if x.texts[word] {
			return true
		}
	}
	return slices.ContainsFunc(x.phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
}

// includes reports whether a text is a part of one of the source's values.
func (x *Index) includes(text string) bool {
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

// LineOf returns the line that sets or removes a key, or 0.
func (x *Index) LineOf(p Place, name string, removed bool) int {
	if line := x.lines[leaf{p.Joined(), name}]; line > 0 && !removed {
		return line
	}
	for _, w := range slices.Backward(x.wholes) {
		if w.name == name && (w.Contains(p) || p.Contains(w.Place)) {
			return w.line
		}
	}
	return 0
}
