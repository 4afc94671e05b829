package canonical

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Order is the path of the change that stands for another order of the documents of a kind.
const Order = "(order)"

// OrderedKinds returns the kinds of documents whose order has a meaning.
func OrderedKinds() []string { return []string{"KubeAuthorizerConfig", "LinkAliasConfig"} }

// Change is a setting with another effective value. A list is one setting, and so is a document that only one form has.
type Change struct {
	Kind, Name string
	Path       []string
	// Before and After are SECRET. One of them may be nil.
	Before, After *yaml.Node
	// Inherent is true if the setting follows from the form of the config, so that no key can keep its value.
	Inherent bool
}

// String returns the path, such as KubeletConfig.config.maxPods.
func (c Change) String() string {
	switch {
	case c.Kind == Legacy:
		return strings.Join(c.Path, ".")
	case c.Name == "":
		return strings.Join(append([]string{c.Kind}, c.Path...), ".")
	}
	return strings.Join(append([]string{c.Kind + "[" + c.Name + "]"}, c.Path...), ".")
}

// Diff returns the settings that differ.
func Diff(before, after Form) (changes []Change) {
	for _, d := range after {
		var old Document
		if i := before.index(d.Kind, d.Name); i >= 0 {
			old = before[i]
		}
		found := appendChanges(nil, Change{Kind: d.Kind, Name: d.Name, Before: old.Root, After: d.Root})
		changes = append(changes, slices.DeleteFunc(found, func(c Change) bool { return restatesDefault(old.source, d.source, c) })...)
	}
	for _, d := range before {
		if after.index(d.Kind, d.Name) < 0 {
			changes = append(changes, Change{Kind: d.Kind, Name: d.Name, Before: d.Root})
		}
	}
	for _, kind := range OrderedKinds() {
		if old, next := before.sharedNames(kind, after), after.sharedNames(kind, before); !slices.Equal(old, next) {
			changes = append(changes, Change{Kind: kind, Path: []string{Order}, Before: nodeOf(old), After: nodeOf(next)})
		}
	}
	return changes
}

// sharedNames returns the names of the documents of a kind that another form has too, in their order.
func (f Form) sharedNames(kind string, other Form) (names []string) {
	for _, d := range f {
		if d.Kind == kind && other.index(kind, d.Name) >= 0 {
			names = append(names, d.Name)
		}
	}
	return names
}

func appendChanges(changes []Change, c Change) []Change {
	if equal(c.Before, c.After) {
		return changes
	}
	descends := func(n *yaml.Node) bool { return isMapping(n) || n == nil && len(c.Path) > 0 }
	keys := keysOf(c.Before, c.After)
	if !descends(c.Before) || !descends(c.After) || len(keys) == 0 {
		c.Inherent = len(c.Path) == 1 && slices.Contains([]string{usesAuthenticationFile, mountsTrustedRoots, usesConfigFile, fragmentNames, givenAsFile, anonymousEverywhere}, c.Path[0])
		return append(changes, c)
	}
	for _, key := range keys {
		below := c
		below.Path, below.Before, below.After = append(slices.Clone(c.Path), key), lookUp(c.Before, key), lookUp(c.After, key)
		changes = appendChanges(changes, below)
	}
	return changes
}
