package derive

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// sorter tells the secret values of running configs from the others.
type sorter struct {
	secret, plain []string
	matched       map[string]bool                 // those of them that name a key
	screens       map[string]machineconfig.Screen // by node
}

func newSorter(g Given) *sorter {
	return &sorter{g.Secret, g.Plain, map[string]bool{}, map[string]machineconfig.Screen{}}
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

// named returns what the operator has said about a key. The longest name counts, and among equals secret does.
func (s *sorter) named(id machineconfig.DocumentID, path []string) (secret, said bool) {
	longest := 0
	for i, name := range slices.Concat(s.secret, s.plain) {
		if strings.HasPrefix(machineconfig.KeyName(id, path)+".", name+".") ||
			strings.HasPrefix(machineconfig.KeyName(machineconfig.DocumentID{Kind: id.Kind}, path)+".", name+".") {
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
	screen machineconfig.Screen
}

// sortingFor knows what Talos redacts in a node's config, and the values of the bundle and of given patches that are secret.
func (d *deriver) sortingFor(n inventory.Node, running machineconfig.Tree) (sorting, error) {
	if _, known := d.sorter.screens[n.Name]; !known {
		given, err := d.generate(n, d.Files[:1])
		if err != nil {
			return sorting{}, err
		}
		d.sorter.screens[n.Name] = machineconfig.Screen{Secrets: machineconfig.NewScreen(given, running).Secrets}
	}
	return sorting{d.sorter, d.sorter.screens[n.Name]}, nil
}

func (s sorting) isSecret(e machineconfig.Edit) bool {
	return e.Value != nil && s.holds(e.ID(), e.Place, e.Value)
}

// holds reports whether a value has a secret. It visits each key, so that named sees them all.
func (s sorting) holds(id machineconfig.DocumentID, top machineconfig.Place, value *yaml.Node) (found bool) {
	machineconfig.WalkEntries(top, value, 0, func(e machineconfig.Entry) bool {
		if e.IsKey || len(e.Node.Content) > 0 {
			return true
		}
		secret, said := s.named(id, e.Path)
		text := withoutCertificates(e.Node.Value)
		switch {
		case len(e.Path) == 1 && slices.Contains(machineconfig.Header, e.Last()) && !said, strings.TrimSpace(text) == "" && !said:
		case said && !secret: // no flag makes plain what Talos itself redacts
			found = found || s.screen.IsSecret(e.Place, text)
		default:
			found = found || secret || s.screen.IsSecret(e.Place, text) || s.screen.RepeatsSecret(text) || looksSecret(e.Place, text)
		}
		return true
	})
	return found
}

// lastPiece is secret, and takes the rest of a list that alternates more often.
const lastPiece = 9

// pieces returns the parts of an edit's value, which are in turn plain and secret. Any may be nil. A value that Talos
// would not join again stays whole.
func (s sorting) pieces(e machineconfig.Edit) []*yaml.Node {
	if !s.isSecret(e) {
		return []*yaml.Node{e.Value}
	}
	if pieces := s.split(e.ID(), e.Place, e.Value); len(pieces) > 1 && mergesFrom(e, pieces...) {
		return pieces
	}
	return []*yaml.Node{nil, e.Value}
}

// wholeKeys have values whose parts mean something only together.
var wholeKeys = []string{"encryption", "clientIdentity", "args", "command"}

func (s sorting) split(id machineconfig.DocumentID, p machineconfig.Place, value *yaml.Node) (pieces []*yaml.Node) {
	put := func(i int, content ...*yaml.Node) {
		if pieces = append(pieces, make([]*yaml.Node, max(0, i+1-len(pieces)))...); pieces[i] == nil {
			pieces[i] = &yaml.Node{Kind: value.Kind}
		}
		pieces[i].Content = append(pieces[i].Content, content...)
	}
	switch {
	case !s.holds(id, p, value):
		return []*yaml.Node{value}
	case len(value.Content) == 0, machineconfig.Within(replacedWhole, p), slices.Contains(wholeKeys, p.Last()):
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
		for i, piece := range s.split(id, p.Below(key.Value), value.Content[k+1]) {
			if piece != nil && (len(p.Path) > 0 || !slices.Contains(machineconfig.Header, key.Value)) {
				put(i, key, piece)
			}
		}
	}
	return pieces
}

// toReview returns the keys of a plain patch whose values a person should read.
func toReview(t machineconfig.Tree) (keys []string) {
	for _, d := range t {
		machineconfig.WalkEntries(machineconfig.Place{Kind: d.Kind}, d.Root, 0, func(e machineconfig.Entry) bool {
			if key := machineconfig.KeyName(d.ID(), e.Path); !e.IsKey && needsReview(e.Place, e.Node.Value) && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
			return true
		})
	}
	return keys
}
