package compare

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// A value of a change is a fingerprint with one of these prefixes.
const setsPrefix, removesPrefix = "+", "-"

// effectivePrefix tells a key of the canonical form from the same key as it is written.
const effectivePrefix = "effective\x00"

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
	case machineconfig.Canonical(node) == "":
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			all = appendScalars(all, key, true, item)
		}
	case node.Kind == yaml.MappingNode:
		for _, name := range machineconfig.KeysOf(node) {
			all = appendScalars(all, key+"\x00"+name, listed, machineconfig.Find(node, name))
		}
	default:
		all = append(all, keyedScalar{key, node.Value, listed})
	}
	return all
}

// Values returns a fingerprint of each effective scalar that the change sets or removes, so that another spelling of a value
// is the same value (I19). They may be stored, like those of Fingerprints. A change that only moves settings has those
// of the written keys, and a change of order alone has none.
func (d Drift) Values() []string {
	if d.compared == nil {
		return nil
	}
	if values := d.compared.fingerprintValues(findEffectiveDifferences(d.compared.running, d.Whole)); len(values) > 0 {
		return values
	}
	return d.compared.fingerprintValues(d.compared.written)
}

// findEffectiveDifferences does not resolve selectors, because AsksFor has no hardware to do the same.
func findEffectiveDifferences(running, wanted machineconfig.Config) (found []difference) {
	before, errBefore := effective.Of(running.Data(), effective.Hardware{})
	after, errAfter := effective.Of(wanted.Data(), effective.Hardware{})
	if errBefore != nil || errAfter != nil {
		return nil
	}
	for _, c := range (comparison{before: machineconfig.Side{Form: before}}).changesTo(after) {
		if !c.Inherent && !slices.Contains(c.Path, effective.Order) {
			found = append(found, difference{Place: machineconfig.Place{Kind: c.Kind, Path: c.Path}, name: c.Name, before: c.Before, after: c.After, implied: true})
		}
	}
	return found
}

func (c *compared) fingerprintValues(differences []difference) (values []string) {
	for _, one := range differences {
		key := machineconfig.ScalarKey(one.id(), one.Path...)
		if one.implied {
			key = effectivePrefix + key
		}
		before, after := appendScalars(nil, key, false, one.before), appendScalars(nil, key, false, one.after)
		replaced := map[string]bool{}
		for _, l := range after {
			if !slices.Contains(before, l) {
				values, replaced[l.key] = append(values, setsPrefix+c.key.sum(l.setting())), true
			}
		}
		for _, l := range before {
			if !replaced[l.key] && !slices.Contains(after, l) {
				values = append(values, removesPrefix+c.key.sum(l.presence()))
			}
		}
	}
	slices.Sort(values)
	return AsksFor(c.wanted, slices.Compact(values))
}

// AsksFor returns those of some Drift.Values that the config still sets or removes. One whose key it no longer has cannot
// be compared, and counts as asked for (I14).
func AsksFor(c machineconfig.Config, values []string) []string {
	if len(values) == 0 {
		return nil
	}
	form, err := effective.Of(c.Data(), effective.Hardware{})
	if err != nil && len(c.Data()) > 0 {
		return values
	}
	documents, _ := machineconfig.DocumentsOf(c.Data()) // Parse has read it
	keys, has := fingerprintKeysOf(machineconfig.Tree(documents)).usedIn(values), map[string]bool{}
	add := func(key string, root *yaml.Node) {
		for _, l := range appendScalars(nil, key, false, root) {
			for _, k := range keys {
				has[k.sum(l.setting())], has[k.sum(l.presence())] = true, true
			}
		}
	}
	isDropped := func(value string) bool {
		sum, sets := strings.CutPrefix(value, setsPrefix)
		return has[strings.TrimPrefix(sum, removesPrefix)] != sets && (!sets || hasKeyOf(c, value, keys))
	}
	for _, d := range form {
		add(effectivePrefix+machineconfig.ScalarKey(machineconfig.DocumentID{Kind: d.Kind, Name: d.Name}), d.Root)
		add(effectivePrefix+machineconfig.ScalarKey(machineconfig.DocumentID{Kind: machineconfig.MainKind}), asStoredBefore115(d))
	}
	for _, d := range documents {
		add(machineconfig.ScalarKey(d.ID()), d.Root)
	}
	if slices.ContainsFunc(values, isDropped) { // it may only be spelled differently, such as 60s for 1m0s
		for _, d := range documents {
			d, _ = d.Normalized()
			add(machineconfig.ScalarKey(d.ID()), d.Root)
		}
	}
	return slices.DeleteFunc(slices.Clone(values), isDropped)
}

// asStoredBefore115 returns a setting at the place that it has in the stops of releases without the documents of Talos 1.15, or nil.
func asStoredBefore115(d effective.Document) *yaml.Node {
	switch d.Kind {
	case "EtcdMemberConfig":
		return machineconfig.MappingOf("cluster", machineconfig.MappingOf("etcd", d.Root))
	case "SeccompProfileConfig":
		return machineconfig.MappingOf("machine", machineconfig.MappingOf("seccompProfiles", machineconfig.ListOf(
			machineconfig.MappingOf("name", machineconfig.TextNode(d.Name)),
			machineconfig.MappingOf("value", machineconfig.Find(d.Root, "profile")))))
	}

	return nil
}
