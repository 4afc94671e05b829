package machineconfig

import (
	"slices"

	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Talos only writes the settings of a link that its config states, so the kernel keeps one that is removed (syncLink in
// network/link_spec.go). An MTU is set back first. Any other such setting waits for a reboot.

// defaultMTU is what a boot gives to an Ethernet link.
const defaultMTU = "1500"

var (
	valueRemoved = &condition{"it is removed", func(_ comparison, d difference) bool { return d.after == nil }}

	// A virtual link goes with its document.
	removedFromLink = &condition{"it is removed, and the link stays", func(_ comparison, d difference) bool {
		return d.after == nil && (len(d.path) > 0 || d.kind == "LinkConfig")
	}}

	inheritedMTURemoved = &condition{"it is removed, and the default is not " + defaultMTU, func(c comparison, d difference) bool {
		return removedFromLink.holds(c, d) && !c.after.hasDefaultMTU(d.id())
	}}
)

// findLink returns the document of a link, or nil.
func (t tree) findLink(name string) *yaml.Node {
	i := slices.IndexFunc(t, func(d document) bool { return slices.Contains(linkKinds, d.kind) && d.id().name == name })
	if i < 0 {
		return nil
	}

	return t[i].root
}

// hasDefaultMTU reports whether a boot gives defaultMTU to a link for which the config states none.
func (t tree) hasDefaultMTU(link documentID) bool {
	if link.kind == "VLANConfig" {
		parentMTU := scalar(t.findLink(scalar(t.root(link), "parent")), "mtu")

		return parentMTU == "" || parentMTU == defaultMTU
	}

	return link.kind == "LinkConfig" || link.kind == "BondConfig"
}

func (c comparison) addsMTU() bool {
	return slices.ContainsFunc(c.after.tree, func(d document) bool {
		statesMTU := slices.Contains(linkKinds, d.kind) && scalar(d.root, "mtu") != ""

		return statesMTU && scalar(c.before.findLink(d.id().name), "mtu") == ""
	})
}

// listKeptMTUs returns the links that would keep an MTU which the new config no longer states.
func (c comparison) listKeptMTUs() (kept []documentID) {
	for _, d := range c.before.tree {
		mtu := scalar(d.root, "mtu")
		if !slices.Contains(linkKinds, d.kind) || mtu == "" || mtu == defaultMTU {
			continue
		}

		next := c.after.findLink(d.id().name)
		stays := next != nil || d.kind == "LinkConfig"

		if stays && scalar(next, "mtu") == "" && c.after.hasDefaultMTU(d.id()) {
			kept = append(kept, d.id())
		}
	}

	return kept
}

// resetMTUs returns the running config with the default in place of those MTUs, or the empty config if there are none.
func (c comparison) resetMTUs() (Config, error) {
	kept := c.listKeptMTUs()
	if len(kept) == 0 {
		return Config{}, nil
	}

	written, err := documentsOf(c.before.Data())
	if err != nil {
		return Config{}, err
	}

	var reset Config

	// An alias or a selector may name the link, so only the effective settings show whose MTU a key is.
	for _, mtu := range tree(written).listMTUs() {
		stated := mtu.Value
		mtu.Value = defaultMTU

		candidate, err := tree(written).config()
		if err != nil {
			return Config{}, err
		}

		if c.changesOnlyLinks(candidate, kept) {
			reset = candidate
		} else {
			mtu.Value = stated
		}
	}

	return reset, nil
}

// listMTUs returns the MTUs of links as they are written. Their documents lose their texts, so that an edit counts.
func (t tree) listMTUs() (mtus []*yaml.Node) {
	for i, d := range t {
		var links []*yaml.Node

		switch {
		case d.kind == mainKind && find(d.root, "machine", "network", "interfaces") != nil:
			t[i], _ = d.normalized()
			for _, device := range items(find(t[i].root, "machine", "network", "interfaces")) {
				links = append(append(links, device), items(find(device, "vlans"))...)
			}
		case slices.Contains(linkKinds, d.kind):
			t[i], _ = d.normalized()
			links = append(links, t[i].root)
		}

		for _, link := range links {
			if mtu := find(link, "mtu"); mtu != nil && mtu.Value != defaultMTU {
				mtus = append(mtus, mtu)
				t[i].content = nil
			}
		}
	}

	return mtus
}

// changesOnlyLinks reports whether a config differs from the running one, and only in these links.
func (c comparison) changesOnlyLinks(config Config, links []documentID) bool {
	form, err := effective.Of(config.Data(), c.before.of().facts.hardware)
	if err != nil {
		return false
	}

	changes := c.changesTo(form)
	isOther := func(change effective.Change) bool {
		return !slices.Contains(links, documentID{change.Kind, change.Name})
	}

	return len(changes) > 0 && !slices.ContainsFunc(changes, isOther)
}
