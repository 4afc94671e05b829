package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// sorter tells the secret values of running configs from the others.
type sorter struct {
	secret, plain []string
	matched       map[string]bool   // those of them that name a key
	screens       map[string]screen // by node
}

func newSorter(g Given) *sorter {
	return &sorter{g.Secret, g.Plain, map[string]bool{}, map[string]screen{}}
}

// checkNames refuses a name without a key, because a typo would leave a secret in plain text.
func (s *sorter) checkNames() error {
	for _, name := range slices.Concat(s.secret, s.plain) {
		if !s.matched[name] {
			return fmt.Errorf("no patch has the key %s: write it as `config diff` does, like machine.certSANs or KIND[NAME].KEY", name)
		}
	}
	return nil
}

// keyName returns the name of a key as `config diff` prints it.
func keyName(id documentID, path []string) string {
	switch {
	case id.kind == mainKind:
		return strings.Join(path, ".")
	case id.name != "":
		id.kind += "[" + id.name + "]"
	}
	return strings.Join(append([]string{id.kind}, path...), ".")
}

// named returns what the operator has said about a key. The longest name counts, and among equals secret does.
func (s *sorter) named(id documentID, path []string) (secret, said bool) {
	longest := 0
	for i, name := range slices.Concat(s.secret, s.plain) {
		if strings.HasPrefix(keyName(id, path)+".", name+".") || strings.HasPrefix(keyName(documentID{kind: id.kind}, path)+".", name+".") {
			if s.matched[name] = true; len(name) > longest {
				secret, longest = i < len(s.secret), len(name)
			}
		}
	}
	return secret, longest > 0
}

// sorting is a sorter for the config of one node.
type sorting struct {
	*sorter
	screen screen
}

// sortingFor knows what Talos redacts in a node's config, and the values of the bundle and of given patches that are secret.
func (d *deriver) sortingFor(n inventory.Node, running tree) (sorting, error) {
	if _, known := d.sorter.screens[n.Name]; !known {
		given, err := d.generate(n, d.Files[:1])
		if err != nil {
			return sorting{}, err
		}
		d.sorter.screens[n.Name] = screen{secrets: newScreen(given, running).secrets}
	}
	return sorting{d.sorter, d.sorter.screens[n.Name]}, nil
}

func (s sorting) isSecret(e edit) bool { return e.value != nil && s.holds(e.id(), e.place, e.value) }

// holds reports whether a value has a secret. It visits each key, so that named sees them all.
func (s sorting) holds(id documentID, top place, value *yaml.Node) (found bool) {
	walkEntries(top, value, 0, func(e entry) bool {
		if e.isKey || len(e.node.Content) > 0 {
			return true
		}
		secret, said := s.named(id, e.path)
		text := withoutCertificates(e.node.Value)
		switch {
		case len(e.path) == 1 && slices.Contains(header, e.last()) && !said, strings.TrimSpace(text) == "" && !said:
		case said && !secret: // no flag makes plain what Talos itself redacts
			found = found || s.screen.isSecret(e.place, text)
		default:
			found = found || secret || s.screen.isSecret(e.place, text) || s.screen.repeatsSecret(text) || looksSecret(e.place, text)
		}
		return true
	})
	return found
}

// lastPiece is secret, and takes the rest of a list that alternates more often.
const lastPiece = 9

// pieces returns the parts of an edit's value, which are in turn plain and secret. Any may be nil. A value that Talos
// would not join again stays whole.
func (s sorting) pieces(e edit) []*yaml.Node {
	if !s.isSecret(e) {
		return []*yaml.Node{e.value}
	}
	if pieces := s.split(e.id(), e.place, e.value); len(pieces) > 1 && e.mergesFrom(pieces...) {
		return pieces
	}
	return []*yaml.Node{nil, e.value}
}

// wholeKeys have values whose parts mean something only together.
var wholeKeys = []string{"encryption", "clientIdentity", "args", "command"}

func (s sorting) split(id documentID, p place, value *yaml.Node) (pieces []*yaml.Node) {
	put := func(i int, content ...*yaml.Node) {
		if pieces = append(pieces, make([]*yaml.Node, max(0, i+1-len(pieces)))...); pieces[i] == nil {
			pieces[i] = &yaml.Node{Kind: value.Kind}
		}
		pieces[i].Content = append(pieces[i].Content, content...)
	}
	switch {
	case !s.holds(id, p, value):
		return []*yaml.Node{value}
	case len(value.Content) == 0, within(replacedWhole, p), slices.Contains(wholeKeys, p.last()):
		return []*yaml.Node{nil, value}
	case value.Kind == yaml.SequenceNode:
		i := 0
		for _, item := range value.Content {
			if s.holds(id, p, item) != (i%2 == 1) {
				i = min(i+1, lastPiece)
			}
			put(i, item)
		}
		return pieces
	}
	for k := 0; k+1 < len(value.Content); k += 2 {
		key := value.Content[k]
		for i, piece := range s.split(id, p.below(key.Value), value.Content[k+1]) {
			if piece != nil && (len(p.path) > 0 || !slices.Contains(header, key.Value)) {
				put(i, key, piece)
			}
		}
	}
	return pieces
}

// toReview returns the keys of a plain patch whose values a person should read.
func (t tree) toReview() (keys []string) {
	for _, d := range t {
		walkEntries(place{kind: d.kind}, d.root, 0, func(e entry) bool {
			if key := keyName(d.id(), e.path); !e.isKey && needsReview(e.place, e.node.Value) && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
			return true
		})
	}
	return keys
}
