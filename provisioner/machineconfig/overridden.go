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

// Layering is the patches of one config, in their order.
type Layering struct {
	config  Config
	node    inventory.Node
	Patches []Part
	Said    []*statements
	result  func() *statements
}

func newLayering(parts []Part) (l Layering) {
	for _, p := range parts[1:] {
		if p.File != InventoryPart {
			l.Patches, l.Said = append(l.Patches, p), append(l.Said, p.statements())
		}
	}
	return l
}

// overrides returns the values that do not arrive in a config. Whether a value is there is read from the config that
// Talos' library has merged. The patches only tell which of them is the cause.
func (c Config) overrides(n inventory.Node, parts []Part, documents []Document) (found []override, read []patchValues) {
	l := c.Layering(n, parts, documents)
	for i, p := range l.Patches {
		read = append(read, patchValues{p.location(), l.Said[i].ids})
		for _, s := range l.Said[i].Sets {
			if w, lost := l.Loss(i, s); lost {
				found = append(found, l.describe(p, s, w))
			}
		}
	}
	return append(found, l.overriddenFields()...), read
}

// Layering reads what each patch among the parts says. documents are the result of their merge.
func (c Config) Layering(n inventory.Node, parts []Part, documents []Document) Layering {
	l := newLayering(parts)
	l.config, l.node, l.result = c, n, sync.OnceValue(func() *statements { return newStatements().addDocuments(documents...) })
	return l
}

// Loss returns the patch because of which a value does not arrive. `cluster adopt` has a file for those that Talos ignores.
func (l Layering) Loss(i int, s Statement) (w Winner, lost bool) {
	if w, lost = l.overwriter(i, s); lost || filepath.Base(l.Patches[i].File) == IdleFile {
		return w, lost
	}
	return l.otherForm(s)
}

// location is the same in each checkout.
func (p Part) location() string { return cmp.Or(p.relative, p.File) }

// Winner is the statement of a patch because of which a value is lost.
type Winner struct {
	Part
	Statement
	How string
}

const (
	overridesIt = "overrides it"
	// DeletesIt is the How of a Winner that removes the value.
	DeletesIt          = "deletes it"
	replacesItsSection = "replaces its section"
)

// overwriter returns the later patch that takes a value out of the config.
func (l Layering) overwriter(i int, s Statement) (w Winner, lost bool) {
	later := l.Said[i+1:]
	if !slices.ContainsFunc(later, func(all *statements) bool { return all.documents[s.document()] }) {
		return w, false
	}
	if slices.ContainsFunc(later, func(all *statements) bool { return all.isJSON }) { // it may rename an item
		s.item = ""
	}
	if l.result().has(s, s.value) {
		return w, false
	}
	spelled, isRead := l.Said[i].spelled()[s.id]
	if isRead && l.result().has(s, spelled) {
		return w, false
	}
	if w, lost = l.LastWord(i+1, s.Listed, func(other Statement) bool { return other.Covers(s) }); lost {
		return w, w.How == DeletesIt || w.value != s.value
	}
	if spelled == "" || spelled == "0" {
		return w, false
	}
	return l.replacer(i+1, s)
}

// LastWord returns the last statement that matches, from a patch on. An item of a list is rather lost to a deletion
// than to a later item.
func (l Layering) LastWord(from int, listed bool, matches func(Statement) bool) (w Winner, found bool) {
	for i := len(l.Said) - 1; i >= from; i-- {
		if j := slices.IndexFunc(l.Said[i].Sets, matches); j >= 0 && !found {
			if w, found = (Winner{l.Patches[i], l.Said[i].Sets[j], overridesIt}), true; !listed {
				return w, true
			}
		}
		if j := slices.IndexFunc(l.Said[i].Deletes, matches); j >= 0 {
			return Winner{l.Patches[i], l.Said[i].Deletes[j], DeletesIt}, true
		}
	}
	return w, found
}

// replacer returns the patch that sets the nearest value. Talos replaces some mappings as a whole, such as an audit
// policy, and each patch of a document replaces its CEL expression.
func (l Layering) replacer(from int, s Statement) (w Winner, found bool) {
	for above := s; len(above.Path) > 2 || len(above.Path) > 0 && s.Kind != MainKind; {
		above.Path = above.Path[:len(above.Path)-1]
		if w, found = l.LastWord(from, false, above.Covers); found {
			w.How = replacesItsSection
			return w, true
		}
	}
	return w, false
}

// precedence is a key that Talos ignores beside another one, without a conflict. "*" stands for the same name in both.
// The rows are from machinery's config/container/container.go, and for the disk from Talos' installer.
type precedence struct {
	loser, winner Place
	named         bool // the name is that of the winning document
}

var precedences = []precedence{
	{loser: At(MainKind, "machine.install.disk"), winner: At(MainKind, "machine.install.diskSelector")},
	{loser: At(MainKind, "machine.sysctls.*"), winner: At("SysctlConfig", "params.*")},
	{loser: At(MainKind, "machine.sysfs.*"), winner: At("SysfsConfig", "params.*")},
	{loser: At(MainKind, "machine.env.*"), winner: At("EnvironmentConfig", "variables.*")},
	{loser: At(MainKind, "machine.udev.rules"), winner: At("UdevRulesConfig", "")},
	{loser: At(MainKind, "machine.registries.mirrors.*"), winner: At("RegistryMirrorConfig", ""), named: true},
	{loser: At(MainKind, "machine.registries.config.*.auth"), winner: At("RegistryAuthConfig", ""), named: true},
	{loser: At(MainKind, "machine.registries.config.*.tls"), winner: At("RegistryTLSConfig", ""), named: true},
}

// rival returns the place that wins over a statement.
func (p precedence) rival(s Statement) (rival Statement, applies bool) {
	if s.Kind != p.loser.Kind || len(s.Path) < len(p.loser.Path) {
		return rival, false
	}
	name := ""
	for i, key := range p.loser.Path {
		if key == "*" {
			name = s.Path[i]
		} else if key != s.Path[i] {
			return rival, false
		}
	}
	if rival.Place = p.winner; p.named {
		rival.name = name
	} else if p.winner.Last() == "*" {
		rival.Path = append(slices.Clone(p.winner.Path[:len(p.winner.Path)-1]), name)
	}
	return rival, true
}

// otherForm returns the key for which Talos ignores a value that is in the config.
func (l Layering) otherForm(s Statement) (w Winner, lost bool) {
	for _, p := range precedences {
		rival, applies := p.rival(s)
		if !applies || !slices.ContainsFunc(l.result().Sets, rival.Covers) ||
			slices.ContainsFunc(l.result().Sets, func(other Statement) bool { return rival.Covers(other) && other.value == s.value }) {
			continue
		}
		if w, lost = l.LastWord(0, false, rival.Covers); !lost {
			w.Part = l.config.Of().Recipe.Parts[0]
		}
		w.How = "has " + strings.TrimSuffix(KeyName(DocumentID{Kind: p.winner.Kind}, p.winner.Path), ".*") + ", which takes precedence"
		return w, true
	}
	return w, false
}

// KeyOf returns the name of a statement's key without secrets.
func (l Layering) KeyOf(p Part, s Statement) string {
	id, path := s.document(), slices.Clone(s.Path)
	if p.Protected && id.Name != "" {
		id.Name = HiddenName
	}
	for i, key := range path {
		if p.hidesKey(key) {
			path[i] = HiddenName
		}
	}
	if id.Name != "" && slices.Equal(path, []string{"name"}) {
		path = nil
	}
	key := KeyName(id, path)
	if p.Refill != nil {
		key = l.config.Of().Recipe.withoutSecretData(key)
	}
	return key
}

func (l Layering) describe(p Part, s Statement, w Winner) override {
	key := l.KeyOf(p, s)
	f := Origin{p, Entry{Line: s.Line}}.locate(findingAt(l.node, p.field, inventory.Warning, inventory.RuleConfigOverridden, "", ""))
	if p.relative == "" {
		key += " of " + p.File
	} else if f.Line > 0 && !p.Protected && p.Refill == nil {
		f.Column = s.column
	}
	return override{valueID{file: p.location(), id: s.id, isOutput: p.relative == "" && !filepath.IsAbs(p.File)}, f, key, w.where(), w.How}
}

func (w Winner) where() string {
	line, _ := Origin{w.Part, Entry{Line: w.Line}}.Position()
	return inventory.Origin{File: w.location(), Line: line}.String()
}
