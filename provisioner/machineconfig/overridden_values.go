package machineconfig

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
)

// Statement is a scalar that a config or a patch sets, or a place that a patch deletes.
type Statement struct {
	Place
	name string // of its document
	// item has the keys of the list items above it by which Talos merges them. It is empty if they are not known.
	item string
	// id tells the statements of a file apart, and is the same for each node that fills in a template.
	id           string
	value        string // SECRET
	Listed       bool   // it is in a list that patches append to
	Line, column int
}

func (s Statement) document() DocumentID { return DocumentID{s.Kind, s.name} }

func (s Statement) key() string { return ScalarKey(s.document(), s.Path...) }

// sharesItem is false for two statements about different items of a list.
func (s Statement) sharesItem(other Statement) bool {
	return strings.HasPrefix(s.item, other.item) || strings.HasPrefix(other.item, s.item)
}

// Covers reports whether another statement is at this one's place or below it.
func (s Statement) Covers(other Statement) bool {
	return s.name == other.name && s.Contains(other.Place) && s.sharesItem(other)
}

// statements is what one text says.
type statements struct {
	Sets, Deletes []Statement
	byKey         map[string][]Statement // of sets
	ids           map[string]bool        // of sets
	documents     map[DocumentID]bool
	isJSON        bool
	// spelled has the values of a strategic patch as Talos writes them, by id. It lacks those that Talos takes for unset.
	spelled func() map[string]string
}

var patchStatements = memo.Table[*statements]{Keep: 5 * time.Minute, Size: 1024}

// statements reads a patch that has passed the limits, once for all nodes that share it.
func (p Part) statements() *statements {
	all, _ := patchStatements.Get(memo.KeyOf(p.Data), func() (*statements, error) { return statementsOf(p.Data), nil })
	return all
}

func newStatements() *statements {
	return &statements{byKey: map[string][]Statement{}, ids: map[string]bool{}, documents: map[DocumentID]bool{}}
}

func statementsOf(data []byte) *statements {
	all := newStatements()
	all.spelled = sync.OnceValue(func() map[string]string { return spellPatch(data) })
	for d := range input.Documents(data) {
		switch {
		case d.Err != nil:
		case d.Root.Kind == yaml.SequenceNode:
			all.addOperations(d.Root, d.Before)
		default:
			all.addDocuments(Document{Kind: kindOf(d.Root), Root: d.Root, before: d.Before})
		}
	}
	return all
}

func (all *statements) addDocuments(documents ...Document) *statements {
	for _, d := range documents {
		all.documents[d.ID()] = true
		all.add(Statement{Place: Place{Kind: d.Kind}, name: d.ID().Name}, d.Root, d.Root, d.before)
	}
	return all
}

func spellPatch(data []byte) map[string]string {
	values := map[string]string{}
	loaded, _ := configpatcher.LoadPatch(data) // it was applied
	strategic, is := loaded.(configpatcher.StrategicMergePatch)
	if !is {
		return values
	}
	for _, d := range strategic.Documents() {
		if _, deletes := d.(configloader.Selector); deletes {
			continue
		}
		text, _ := encoder.NewEncoder(d, encoder.WithComments(encoder.CommentsDisabled)).Encode() // without a text, nothing is reported
		for _, s := range statementsOf(text).Sets {
			values[s.id] = s.value
		}
	}
	return values
}

// addOperations reads a JSON patch (RFC 6902). Each operation but an insertion into a list replaces what was there.
func (all *statements) addOperations(list *yaml.Node, before int) {
	all.isJSON, all.documents[DocumentID{Kind: MainKind}] = true, true
	for _, operation := range list.Content {
		op := Scalar(operation, "op")
		target, isItem := pointerTarget(Scalar(operation, "path"))
		if op == "test" {
			continue
		}
		if value := Find(operation, "value"); value != nil {
			all.add(Statement{Place: target, Listed: isItem}, value, value, before)
		}
		if op == "move" {
			target, _ = pointerTarget(Scalar(operation, "from"))
		}
		if op == "remove" || op == "move" {
			all.Deletes = append(all.Deletes, Statement{Place: target, Line: before + operation.Line})
		}
	}
}

// mergeKeys tell apart the items of the lists that Talos merges: interfaces, VLANs, admission plugins and files of extensions.
var mergeKeys = append(slices.Clone(ItemKeys), "name", "mountPath")

// add reads a value. start is its key, or the value itself in a list.
func (all *statements) add(s Statement, start, node *yaml.Node, before int) {
	s.Line, s.column, node = before+start.Line, start.Column, Find(node)
	switch {
	case Scalar(node, "$patch") == "delete":
		all.Deletes = append(all.Deletes, s)
	case node.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(node.Content); i += 2 {
			key, below := node.Content[i], s
			below.Place = s.Below(key.Value)
			if key.ShortTag() != "!!merge" && (len(s.Path) > 0 || !slices.Contains([]string{"apiVersion", "kind", "version"}, key.Value)) {
				all.add(below, key, node.Content[i+1], before)
			}
		}
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			all.add(all.itemOf(s, item), item, item, before)
		}
	case node.ShortTag() != "!!null":
		key := s.key()
		s.value, s.id = node.Value, key+"\x00"+strconv.Itoa(len(all.byKey[key]))
		all.Sets, all.byKey[key], all.ids[s.id] = append(all.Sets, s), append(all.byKey[key], s), true
	}
}

func (all *statements) itemOf(list Statement, item *yaml.Node) Statement {
	i := slices.IndexFunc(mergeKeys, func(key string) bool { return Canonical(Find(item, key)) != "" })
	if list.Listed = i < 0; !list.Listed && !all.isJSON {
		list.item += Canonical(Find(item, mergeKeys[i])) + "/"
	}
	return list
}

// has reports whether a statement's place has a value.
func (all *statements) has(s Statement, value string) bool {
	return slices.ContainsFunc(all.byKey[s.key()], func(other Statement) bool { return other.value == value && other.sharesItem(s) })
}

// ScalarKey returns a map key for a path in a document.
func ScalarKey(id DocumentID, path ...string) string {
	return strings.Join(append([]string{id.Kind, id.Name}, path...), "\x00")
}
