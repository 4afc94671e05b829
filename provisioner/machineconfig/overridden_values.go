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

// statement is a scalar that a config or a patch sets, or a place that a patch deletes.
type statement struct {
	place
	name string // of its document
	// item has the keys of the list items above it by which Talos merges them. It is empty if they are not known.
	item string
	// id tells the statements of a file apart, and is the same for each node that fills in a template.
	id           string
	value        string // SECRET
	listed       bool   // it is in a list that patches append to
	line, column int
}

func (s statement) document() documentID { return documentID{s.kind, s.name} }

func (s statement) key() string { return scalarKey(s.document(), s.path...) }

// sharesItem is false for two statements about different items of a list.
func (s statement) sharesItem(other statement) bool {
	return strings.HasPrefix(s.item, other.item) || strings.HasPrefix(other.item, s.item)
}

// covers reports whether another statement is at this one's place or below it.
func (s statement) covers(other statement) bool {
	return s.name == other.name && s.contains(other.place) && s.sharesItem(other)
}

// statements is what one text says.
type statements struct {
	sets, deletes []statement
	byKey         map[string][]statement // of sets
	ids           map[string]bool        // of sets
	documents     map[documentID]bool
	isJSON        bool
	// spelled has the values of a strategic patch as Talos writes them, by id. It lacks those that Talos takes for unset.
	spelled func() map[string]string
}

var patchStatements = memo.Table[*statements]{Keep: 5 * time.Minute, Size: 1024}

// statements reads a patch that has passed the limits, once for all nodes that share it.
func (p part) statements() *statements {
	all, _ := patchStatements.Get(memo.KeyOf(p.data), func() (*statements, error) { return statementsOf(p.data), nil })
	return all
}

func newStatements() *statements {
	return &statements{byKey: map[string][]statement{}, ids: map[string]bool{}, documents: map[documentID]bool{}}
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
			all.addDocuments(document{kind: kindOf(d.Root), root: d.Root, before: d.Before})
		}
	}
	return all
}

func (all *statements) addDocuments(documents ...document) *statements {
	for _, d := range documents {
		all.documents[d.id()] = true
		all.add(statement{place: place{kind: d.kind}, name: d.id().name}, d.root, d.root, d.before)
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
		for _, s := range statementsOf(text).sets {
			values[s.id] = s.value
		}
	}
	return values
}

// addOperations reads a JSON patch (RFC 6902). Each operation but an insertion into a list replaces what was there.
func (all *statements) addOperations(list *yaml.Node, before int) {
	all.isJSON, all.documents[documentID{kind: mainKind}] = true, true
	for _, operation := range list.Content {
		op := scalar(operation, "op")
		target, isItem := pointerTarget(scalar(operation, "path"))
		if op == "test" {
			continue
		}
		if value := find(operation, "value"); value != nil {
			all.add(statement{place: target, listed: isItem}, value, value, before)
		}
		if op == "move" {
			target, _ = pointerTarget(scalar(operation, "from"))
		}
		if op == "remove" || op == "move" {
			all.deletes = append(all.deletes, statement{place: target, line: before + operation.Line})
		}
	}
}

// mergeKeys tell apart the items of the lists that Talos merges: interfaces, VLANs, admission plugins and files of extensions.
var mergeKeys = append(slices.Clone(itemKeys), "name", "mountPath")

// add reads a value. start is its key, or the value itself in a list.
func (all *statements) add(s statement, start, node *yaml.Node, before int) {
	s.line, s.column, node = before+start.Line, start.Column, find(node)
	switch {
	case scalar(node, "$patch") == "delete":
		all.deletes = append(all.deletes, s)
	case node.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(node.Content); i += 2 {
			key, below := node.Content[i], s
			below.place = s.below(key.Value)
			if key.ShortTag() != "!!merge" && (len(s.path) > 0 || !slices.Contains([]string{"apiVersion", "kind", "version"}, key.Value)) {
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
		all.sets, all.byKey[key], all.ids[s.id] = append(all.sets, s), append(all.byKey[key], s), true
	}
}

func (all *statements) itemOf(list statement, item *yaml.Node) statement {
	i := slices.IndexFunc(mergeKeys, func(key string) bool { return canonical(find(item, key)) != "" })
	if list.listed = i < 0; !list.listed && !all.isJSON {
		list.item += canonical(find(item, mergeKeys[i])) + "/"
	}
	return list
}

// has reports whether a statement's place has a value.
func (all *statements) has(s statement, value string) bool {
	return slices.ContainsFunc(all.byKey[s.key()], func(other statement) bool { return other.value == value && other.sharesItem(s) })
}
