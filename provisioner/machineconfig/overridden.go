package machineconfig

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/inventory"
)

// override is a value of a patch or a field of the inventory that one node does not get. It has no secret (I9).
type override struct {
	source valueID
	// at has the place of the value, and key its name.
	at  inventory.Finding
	key string
	// by is the file that wins, with its line. how is "overrides it", or the like.
	by, how string
}

// valueID names a value: by the path of a patch and the id of a statement, or by the file and the field of the inventory.
type valueID struct {
	file, id string
	isField  bool
	isOutput bool // of a command
}

// layering is the patches of one config, in their order.
type layering struct {
	config  Config
	node    inventory.Node
	patches []part
	said    []*statements
	result  func() *statements
}

func newLayering(parts []part) (l layering) {
	for _, p := range parts[1:] {
		if p.file != inventoryPart {
			l.patches, l.said = append(l.patches, p), append(l.said, p.statements())
		}
	}
	return l
}

// overrides returns the values that do not arrive in a config. Whether a value is there is read from the config that
// Talos' library has merged. The patches only tell which of them is the cause.
func (c Config) overrides(n inventory.Node, parts []part, documents []document) (found []override, read []patchValues) {
	l := c.layering(n, parts, documents)
	for i, p := range l.patches {
		read = append(read, patchValues{p.location(), l.said[i].ids})
		for _, s := range l.said[i].sets {
			if w, lost := l.loss(i, s); lost {
				found = append(found, l.describe(p, s, w))
			}
		}
	}
	return append(found, l.overriddenFields()...), read
}

func (c Config) layering(n inventory.Node, parts []part, documents []document) layering {
	l := newLayering(parts)
	l.config, l.node, l.result = c, n, sync.OnceValue(func() *statements { return newStatements().addDocuments(documents...) })
	return l
}

// loss returns the patch because of which a value does not arrive. `cluster adopt` has a file for those that Talos ignores.
func (l layering) loss(i int, s statement) (w winner, lost bool) {
	if w, lost = l.overwriter(i, s); lost || filepath.Base(l.patches[i].file) == idleFile {
		return w, lost
	}
	return l.otherForm(s)
}

// location is the same in each checkout.
func (p part) location() string { return cmp.Or(p.relative, p.file) }

// winner is the statement of a patch because of which a value is lost.
type winner struct {
	part
	statement
	how string
}

const (
	overridesIt        = "overrides it"
	deletesIt          = "deletes it"
	replacesItsSection = "replaces its section"
)

// overwriter returns the later patch that takes a value out of the config.
func (l layering) overwriter(i int, s statement) (w winner, lost bool) {
	later := l.said[i+1:]
	if !slices.ContainsFunc(later, func(all *statements) bool { return all.documents[s.document()] }) {
		return w, false
	}
	if slices.ContainsFunc(later, func(all *statements) bool { return all.isJSON }) { // it may rename an item
		s.item = ""
	}
	if l.result().has(s, s.value) {
		return w, false
	}
	spelled, isRead := l.said[i].spelled()[s.id]
	if isRead && l.result().has(s, spelled) {
		return w, false
	}
	if w, lost = l.lastWord(i+1, s.listed, func(other statement) bool { return other.covers(s) }); lost {
		return w, w.how == deletesIt || w.value != s.value
	}
	if spelled == "" || spelled == "0" {
		return w, false
	}
	return l.replacer(i+1, s)
}

// lastWord returns the last statement that matches, from a patch on. An item of a list is rather lost to a deletion
// than to a later item.
func (l layering) lastWord(from int, listed bool, matches func(statement) bool) (w winner, found bool) {
	for i := len(l.said) - 1; i >= from; i-- {
		if j := slices.IndexFunc(l.said[i].sets, matches); j >= 0 && !found {
			if w, found = (winner{l.patches[i], l.said[i].sets[j], overridesIt}), true; !listed {
				return w, true
			}
		}
		if j := slices.IndexFunc(l.said[i].deletes, matches); j >= 0 {
			return winner{l.patches[i], l.said[i].deletes[j], deletesIt}, true
		}
	}
	return w, found
}

// replacer returns the patch that sets the nearest value. Talos replaces some mappings as a whole, such as an audit
// policy, and each patch of a document replaces its CEL expression.
func (l layering) replacer(from int, s statement) (w winner, found bool) {
	for above := s; len(above.path) > 2 || len(above.path) > 0 && s.kind != mainKind; {
		above.path = above.path[:len(above.path)-1]
		if w, found = l.lastWord(from, false, above.covers); found {
			w.how = replacesItsSection
			return w, true
		}
	}
	return w, false
}

// precedence is a key that Talos ignores beside another one, without a conflict. "*" stands for the same name in both.
// The rows are from machinery's config/container/container.go, and for the disk from Talos' installer.
type precedence struct {
	loser, winner place
	named         bool // the name is that of the winning document
}

var precedences = []precedence{
	{loser: at(mainKind, "machine.install.disk"), winner: at(mainKind, "machine.install.diskSelector")},
	{loser: at(mainKind, "machine.sysctls.*"), winner: at("SysctlConfig", "params.*")},
	{loser: at(mainKind, "machine.sysfs.*"), winner: at("SysfsConfig", "params.*")},
	{loser: at(mainKind, "machine.env.*"), winner: at("EnvironmentConfig", "variables.*")},
	{loser: at(mainKind, "machine.udev.rules"), winner: at("UdevRulesConfig", "")},
	{loser: at(mainKind, "machine.registries.mirrors.*"), winner: at("RegistryMirrorConfig", ""), named: true},
	{loser: at(mainKind, "machine.registries.config.*.auth"), winner: at("RegistryAuthConfig", ""), named: true},
	{loser: at(mainKind, "machine.registries.config.*.tls"), winner: at("RegistryTLSConfig", ""), named: true},
}

// rival returns the place that wins over a statement.
func (p precedence) rival(s statement) (rival statement, applies bool) {
	if s.kind != p.loser.kind || len(s.path) < len(p.loser.path) {
		return rival, false
	}
	name := ""
	for i, key := range p.loser.path {
		if key == "*" {
			name = s.path[i]
		} else if key != s.path[i] {
			return rival, false
		}
	}
	if rival.place = p.winner; p.named {
		rival.name = name
	} else if p.winner.last() == "*" {
		rival.path = append(slices.Clone(p.winner.path[:len(p.winner.path)-1]), name)
	}
	return rival, true
}

// otherForm returns the key for which Talos ignores a value that is in the config.
func (l layering) otherForm(s statement) (w winner, lost bool) {
	for _, p := range precedences {
		rival, applies := p.rival(s)
		if !applies || !slices.ContainsFunc(l.result().sets, rival.covers) ||
			slices.ContainsFunc(l.result().sets, func(other statement) bool { return rival.covers(other) && other.value == s.value }) {
			continue
		}
		if w, lost = l.lastWord(0, false, rival.covers); !lost {
			w.part = l.config.of().recipe.parts[0]
		}
		w.how = "has " + strings.TrimSuffix(keyName(documentID{kind: p.winner.kind}, p.winner.path), ".*") + ", which takes precedence"
		return w, true
	}
	return w, false
}

// keyOf returns the name of a statement's key without secrets.
func (l layering) keyOf(p part, s statement) string {
	id, path := s.document(), slices.Clone(s.path)
	if p.protected && id.name != "" {
		id.name = hiddenName
	}
	for i, key := range path {
		if p.hidesKey(key) {
			path[i] = hiddenName
		}
	}
	if id.name != "" && slices.Equal(path, []string{"name"}) {
		path = nil
	}
	key := keyName(id, path)
	if p.refill != nil {
		key = l.config.of().recipe.withoutSecretData(key)
	}
	return key
}

func (l layering) describe(p part, s statement, w winner) override {
	key := l.keyOf(p, s)
	f := origin{p, entry{line: s.line}}.locate(findingAt(l.node, p.field, inventory.Warning, inventory.RuleConfigOverridden, "", ""))
	if p.relative == "" {
		key += " of " + p.file
	} else if f.Line > 0 && !p.protected && p.refill == nil {
		f.Column = s.column
	}
	return override{valueID{file: p.location(), id: s.id, isOutput: p.relative == "" && !filepath.IsAbs(p.file)}, f, key, w.where(), w.how}
}

func (w winner) where() string {
	line, _ := origin{w.part, entry{line: w.line}}.position()
	return inventory.Origin{File: w.location(), Line: line}.String()
}
