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
var ownPlaces = slices.Concat(OwnNetwork, MainKeys("debug", "persist", "machine.network.nameservers", "machine.time"),
	MainKeys("machine.install.disk", "machine.install.diskSelector", "machine.install.image", "machine.install.wipe", "machine.install.grubUseUKICmdline"),
	WholeKinds(UnattendedKind, "TimeSyncConfig"), []Place{At("ResolverConfig", "nameservers")})

func (c Config) traits(n inventory.Node, parts []Part, documents []Document) traits {
	if len(parts) == 0 {
		return traits{}
	}
	// A key that a user chooses, and the name of a document, may be secret (I9).
	hidden := func(name string) bool {
		return slices.ContainsFunc(parts, func(p Part) bool { return p.Protected && bytes.Contains(p.Data, []byte(name)) }) ||
			c.Of().Recipe.withoutSecretData(name) != name
	}
	details := c.describeLinks(n, documents)
	all := slices.Concat(c.Of().Facts.Links.traits(n), c.sourceTraits(n), details.has)
	walkKeys(documents, hidden, func(trait string, _ Edit) { all = append(all, trait) })
	settled := append(deletedBy(parts), details.settled...)
	for _, d := range documents {
		if name := d.ID().Name; name != "" && !hidden(name) { // it may be the document whose name another node hides
			settled = append(settled, KeyName(DocumentID{d.Kind, HiddenName}, nil))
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
func walkKeys(documents []Document, hidden func(name string) bool, visit func(trait string, e Edit)) {
	var walk func(id DocumentID, e Edit)
	walk = func(id DocumentID, e Edit) {
		p, value := e.Place, e.Value
		if Within(ownPlaces, p) || len(p.Path) > 0 && !IsField(p) && hidden(p.Last()) {
			return
		}
		if value.Kind != yaml.MappingNode || len(p.Path) == 0 && p.Kind != MainKind || len(value.Content) == 0 && len(p.Path) > 2 {
			for _, trait := range listKeyTraits(KeyName(id, p.Path), value) {
				visit(trait, e)
			}
		}
		for i := 0; value.Kind == yaml.MappingNode && i+1 < len(value.Content); i += 2 {
			walk(id, Edit{Place: p.Below(value.Content[i].Value), Document: e.Document, Value: value.Content[i+1]})
		}
	}
	for _, d := range documents {
		id := d.ID()
		if id.Name != "" && hidden(id.Name) {
			id.Name = HiddenName
		}
		walk(id, Edit{Place: Place{Kind: d.Kind}, Document: d.Root, Value: d.Root})
	}
}

// listKeyTraits returns nothing for an empty list, which Talos writes for some keys that are not set.
func listKeyTraits(key string, value *yaml.Node) []string {
	if value.Kind == yaml.SequenceNode && len(value.Content) == 0 {
		return nil
	}
	return countEntries(key, len(Items(value)))
}

// listKeysForWorkers returns what patches have added to a control plane, and is not only for that role.
func (c Config) listKeysForWorkers(documents []Document, hidden func(name string) bool) (keys []string) {
	base, _ := DocumentsOf(c.Of().Recipe.Parts[0].Data) // Parse has accepted them
	unpatched := map[string]bool{}
	walkKeys(base, hidden, func(trait string, _ Edit) { unpatched[trait] = true })
	walkKeys(documents, hidden, func(trait string, e Edit) {
		if !unpatched[trait] && !e.IsForControlPlanes() {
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
	if ip, _ := netip.ParseAddr(n.IP); len(c.Of().Facts.Links.With(ip)) > 0 {
		all = append(all, linkTrait+staticTrait)
	} else if c.UsesDHCP(n) {
		all = append(all, linkTrait+dhcpTrait)
	}
	return all
}

// isForOneRole is false for links and drivers, which the roles of even a new cluster are expected to share.
func isForOneRole(trait string) bool {
	return !strings.HasPrefix(trait, linkTrait) && !slices.ContainsFunc(DriverPlaces, func(p Place) bool { return strings.HasPrefix(trait, KeyName(DocumentID{Kind: p.Kind}, p.Path)) })
}

func deletedBy(parts []Part) (keys []string) {
	for _, p := range parts {
		if bytes.Contains(p.Data, []byte("$patch")) {
			for _, w := range newIngredient(p, Public).Index().wholes {
				keys = append(keys, KeyName(DocumentID{w.Kind, w.name}, w.Path))
			}
		}
	}
	return keys
}
