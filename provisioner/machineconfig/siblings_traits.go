package machineconfig

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unique"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// traits are the links, documents and keys of a config, without values. Nodes with the same ones share the text, so a
// cluster is compared by its few different sets. The zero value belongs to a node without a config.
type traits struct {
	role string
	// has is one trait a line. settled are never missing, and are not expected of other nodes: the keys that its patches
	// delete, and what its inventory decides.
	has, settled unique.Handle[string]
	// forWorkers are the traits of an installed control plane that a worker could have too.
	forWorkers []string
}

// linkTrait begins the traits of links, which sort first.
const linkTrait = " "

// ownPlaces have several forms with one meaning, and other checks for what they need.
var ownPlaces = slices.Concat(ownNetwork, mainKeys("debug", "persist", "machine.network.nameservers", "machine.time"),
	mainKeys("machine.install.disk", "machine.install.diskSelector", "machine.install.image", "machine.install.wipe", "machine.install.grubUseUKICmdline"),
	wholeKinds(unattendedKind, "TimeSyncConfig"), []place{at("ResolverConfig", "nameservers")})

func (c Config) traits(n inventory.Node, parts []part, documents []document) traits {
	if len(parts) == 0 {
		return traits{}
	}
	// A key that a user chooses, and the name of a document, may be secret (I9).
	hidden := func(name string) bool {
		return slices.ContainsFunc(parts, func(p part) bool { return p.protected && bytes.Contains(p.data, []byte(name)) }) ||
			c.of().recipe.withoutSecretData(name) != name
	}
	details := c.describeLinks(n, documents)
	all := slices.Concat(c.of().facts.links.traits(n), c.sourceTraits(n), details.has)
	walkKeys(documents, hidden, func(trait string, _ edit) { all = append(all, trait) })
	settled := append(deletedBy(parts), details.settled...)
	for _, d := range documents {
		if name := d.id().name; name != "" && !hidden(name) { // it may be the document whose name another node hides
			settled = append(settled, keyName(documentID{d.kind, hiddenName}, nil))
		}
	}
	t := traits{role: c.MachineType(), has: joinTraits(all), settled: joinTraits(settled)}
	if c.ControlPlane() && !n.Install {
		t.forWorkers = append(slices.DeleteFunc(all, isForOneRole), c.listKeysForWorkers(documents, hidden)...)
	}
	return t
}

func joinTraits(all []string) unique.Handle[string] {
	sorted := slices.Sorted(slices.Values(all))
	return unique.Make(strings.Join(slices.Compact(sorted), "\n"))
}

// entryMark stands between the trait of a list and the number of a further entry.
const entryMark = "\t"

// countEntries returns the traits of a list, so that a shorter list lacks some.
func countEntries(trait string, entries int) []string {
	all := []string{trait}
	for i := 1; i < entries; i++ {
		all = append(all, trait+entryMark+strconv.Itoa(i))
	}
	return all
}

// walkKeys visits the traits outside of ownPlaces, each with the edit that would set it.
func walkKeys(documents []document, hidden func(name string) bool, visit func(trait string, e edit)) {
	var walk func(id documentID, e edit)
	walk = func(id documentID, e edit) {
		p, value := e.place, e.value
		if within(ownPlaces, p) || len(p.path) > 0 && !isField(p) && hidden(p.last()) {
			return
		}
		if value.Kind != yaml.MappingNode || len(p.path) == 0 && p.kind != mainKind || len(value.Content) == 0 && len(p.path) > 2 {
			for _, trait := range listKeyTraits(keyName(id, p.path), value) {
				visit(trait, e)
			}
		}
		for i := 0; value.Kind == yaml.MappingNode && i+1 < len(value.Content); i += 2 {
			walk(id, edit{place: p.below(value.Content[i].Value), document: e.document, value: value.Content[i+1]})
		}
	}
	for _, d := range documents {
		id := d.id()
		if id.name != "" && hidden(id.name) {
			id.name = hiddenName
		}
		walk(id, edit{place: place{kind: d.kind}, document: d.root, value: d.root})
	}
}

// listKeyTraits returns nothing for an empty list, which Talos writes for some keys that are not set.
func listKeyTraits(key string, value *yaml.Node) []string {
	if value.Kind == yaml.SequenceNode && len(value.Content) == 0 {
		return nil
	}
	return countEntries(key, len(items(value)))
}

// listKeysForWorkers returns what patches have added to a control plane, and is not only for that role.
func (c Config) listKeysForWorkers(documents []document, hidden func(name string) bool) (keys []string) {
	base, _ := documentsOf(c.of().recipe.parts[0].data) // Parse has accepted them
	unpatched := map[string]bool{}
	walkKeys(base, hidden, func(trait string, _ edit) { unpatched[trait] = true })
	walkKeys(documents, hidden, func(trait string, e edit) {
		if !unpatched[trait] && !e.isForControlPlanes() {
			keys = append(keys, trait)
		}
	})
	return keys
}

// The traits that say where a node has its name and its address from.
const hostnameTrait, staticTrait, dhcpTrait = "a hostname", "a static address", "DHCP instead of a static address"

// sourceTraits is empty unless the patches decide. The inventory gives the same to each node.
func (c Config) sourceTraits(n inventory.Node) (all []string) {
	if n.NetworkFrom != inventory.NetworkFromPatches {
		return nil
	}
	if c.Hostname() != "" {
		all = append(all, linkTrait+hostnameTrait)
	}
	if ip, _ := netip.ParseAddr(n.IP); len(c.of().facts.links.with(ip)) > 0 {
		all = append(all, linkTrait+staticTrait)
	} else if (RunningNode{n, c}).usesDHCP() {
		all = append(all, linkTrait+dhcpTrait)
	}
	return all
}

// isForOneRole is false for links and drivers, which the roles of even a new cluster are expected to share.
func isForOneRole(trait string) bool {
	return !strings.HasPrefix(trait, linkTrait) && !slices.ContainsFunc(driverPlaces, func(p place) bool { return strings.HasPrefix(trait, keyName(documentID{kind: p.kind}, p.path)) })
}

func deletedBy(parts []part) (keys []string) {
	for _, p := range parts {
		if bytes.Contains(p.data, []byte("$patch")) {
			for _, w := range newIngredient(p, public).index().wholes {
				keys = append(keys, keyName(documentID{w.kind, w.name}, w.path))
			}
		}
	}
	return keys
}
