package machineconfig

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// A value of a change is a fingerprint with one of these prefixes.
const setsPrefix, removesPrefix = "+", "-"

// keyedScalar is a scalar of a document. The items of a list have no index, so that a new item changes no other.
type keyedScalar struct {
	key, value string
	listed     bool
}

func (l keyedScalar) setting() string { return l.key + "\x00=" + l.value }

// presence is what a removal takes away: a key with any value, or one item of a list.
func (l keyedScalar) presence() string {
	if l.listed {
		return l.setting()
	}
	return l.key
}

func appendScalars(all []keyedScalar, key string, listed bool, node *yaml.Node) []keyedScalar {
	switch {
	case canonical(node) == "":
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			all = appendScalars(all, key, true, item)
		}
	case node.Kind == yaml.MappingNode:
		for _, name := range keysOf(node) {
			all = appendScalars(all, key+"\x00"+name, listed, find(node, name))
		}
	default:
		all = append(all, keyedScalar{key, node.Value, listed})
	}
	return all
}

func scalarKey(id documentID, path ...string) string {
	return strings.Join(append([]string{id.kind, id.name}, path...), "\x00")
}

// Values returns a fingerprint of each scalar that the change sets or removes. They may be stored, like those of
// Config.Fingerprint. A change of order alone has none.
func (d Drift) Values() (values []string) {
	if d.compared == nil {
		return nil
	}
	sum := d.compared.key.sum
	for _, one := range d.compared.written {
		key := scalarKey(one.id(), one.path...)
		before, after := appendScalars(nil, key, false, one.before), appendScalars(nil, key, false, one.after)
		replaced := map[string]bool{}
		for _, l := range after {
			if !slices.Contains(before, l) {
				values, replaced[l.key] = append(values, setsPrefix+sum(l.setting())), true
			}
		}
		for _, l := range before {
			if !replaced[l.key] && !slices.Contains(after, l) {
				values = append(values, removesPrefix+sum(l.presence()))
			}
		}
	}
	slices.Sort(values)
	return d.compared.wanted.AsksFor(slices.Compact(values))
}

// AsksFor returns those of some Drift.Values that the config still sets or removes. One whose key it no longer has cannot
// be compared, and counts as asked for (I14).
func (c Config) AsksFor(values []string) []string {
	if len(values) == 0 {
		return nil
	}
	documents, _ := documentsOf(c.Data()) // Parse has read it
	keys, has := tree(documents).fingerprintKeys().usedIn(values), map[string]bool{}
	add := func(d document) {
		for _, l := range appendScalars(nil, scalarKey(d.id()), false, d.root) {
			for _, k := range keys {
				has[k.sum(l.setting())], has[k.sum(l.presence())] = true, true
			}
		}
	}
	isDropped := func(value string) bool {
		sum, sets := strings.CutPrefix(value, setsPrefix)
		return has[strings.TrimPrefix(sum, removesPrefix)] != sets && (!sets || c.hasKeyOf(value, keys))
	}
	for _, d := range documents {
		add(d)
	}
	if slices.ContainsFunc(values, isDropped) { // it may only be spelled differently, such as 60s for 1m0s
		for _, d := range documents {
			d, _ = d.normalized()
			add(d)
		}
	}
	return slices.DeleteFunc(slices.Clone(values), isDropped)
}
