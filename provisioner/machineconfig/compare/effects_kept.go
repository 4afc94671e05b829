package compare

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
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
		return d.after == nil && (len(d.Path) > 0 || d.Kind == "LinkConfig")
	}}

	inheritedMTURemoved = &condition{"it is removed, and the default is not " + defaultMTU, func(c comparison, d difference) bool {
		return removedFromLink.holds(c, d) && !hasDefaultMTU(c.after.Tree, d.id())
	}}
)

// findLink returns the document of a link, or nil.
func findLink(t machineconfig.Tree, name string) *yaml.Node {
	i := slices.IndexFunc(t, func(d machineconfig.Document) bool {
		return slices.Contains(machineconfig.LinkKinds, d.Kind) && d.ID().Name == name
	})
	if i < 0 {
		return nil
	}

	return t[i].Root
}

// hasDefaultMTU reports whether a boot gives defaultMTU to a link for which the config states none.
func hasDefaultMTU(t machineconfig.Tree, link machineconfig.DocumentID) bool {
	if link.Kind == "VLANConfig" {
		parentMTU := machineconfig.Scalar(findLink(t, machineconfig.Scalar(t.Root(link), "parent")), "mtu")

		return parentMTU == "" || parentMTU == defaultMTU
	}

	return link.Kind == "LinkConfig" || link.Kind == "BondConfig"
}

func (c comparison) addsMTU() bool {
	return slices.ContainsFunc(c.after.Tree, func(d machineconfig.Document) bool {
		statesMTU := slices.Contains(machineconfig.LinkKinds, d.Kind) && machineconfig.Scalar(d.Root, "mtu") != ""

		return statesMTU && machineconfig.Scalar(findLink(c.before.Tree, d.ID().Name), "mtu") == ""
	})
}

// listKeptMTUs returns the links that would keep an MTU which the new config no longer states.
func (c comparison) listKeptMTUs() (kept []machineconfig.DocumentID) {
	for _, d := range c.before.Tree {
		mtu := machineconfig.Scalar(d.Root, "mtu")
		if !slices.Contains(machineconfig.LinkKinds, d.Kind) || mtu == "" || mtu == defaultMTU {
			continue
		}

		next := findLink(c.after.Tree, d.ID().Name)
		stays := next != nil || d.Kind == "LinkConfig"

		if stays && machineconfig.Scalar(next, "mtu") == "" && hasDefaultMTU(c.after.Tree, d.ID()) {
			kept = append(kept, d.ID())
		}
	}

	return kept
}

// resetMTUs returns the running config with the default in place of those MTUs, or the empty config if there are none.
func (c comparison) resetMTUs() (machineconfig.Config, error) {
	kept := c.listKeptMTUs()
	if len(kept) == 0 {
		return machineconfig.Config{}, nil
	}

	written, err := machineconfig.DocumentsOf(c.before.Data())
	if err != nil {
		return machineconfig.Config{}, err
	}

	var reset machineconfig.Config

	// An alias or a selector may name the link, so only the effective settings show whose MTU a key is.
	for _, mtu := range listMTUs(machineconfig.Tree(written)) {
		stated := mtu.Value
		mtu.Value = defaultMTU

		candidate, err := machineconfig.Tree(written).Config()
		if err != nil {
			return machineconfig.Config{}, err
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
func listMTUs(t machineconfig.Tree) (mtus []*yaml.Node) {
	for i, d := range t {
		var links []*yaml.Node

		switch {
		case d.Kind == machineconfig.MainKind && machineconfig.Find(d.Root, "machine", "network", "interfaces") != nil:
			t[i], _ = d.Normalized()
			for _, device := range machineconfig.Items(machineconfig.Find(t[i].Root, "machine", "network", "interfaces")) {
				links = append(append(links, device), machineconfig.Items(machineconfig.Find(device, "vlans"))...)
			}
		case slices.Contains(machineconfig.LinkKinds, d.Kind):
			t[i], _ = d.Normalized()
			links = append(links, t[i].Root)
		}

		for _, link := range links {
			if mtu := machineconfig.Find(link, "mtu"); mtu != nil && mtu.Value != defaultMTU {
				mtus = append(mtus, mtu)
				t[i].Content = nil
			}
		}
	}

	return mtus
}

// changesOnlyLinks reports whether a config differs from the running one, and only in these links.
func (c comparison) changesOnlyLinks(config machineconfig.Config, links []machineconfig.DocumentID) bool {
	form, err := effective.Of(config.Data(), c.before.Of().Facts.Hardware)
	if err != nil {
		return false
	}

	changes := c.changesTo(form)
	isOther := func(change effective.Change) bool {
		return !slices.Contains(links, machineconfig.DocumentID{Kind: change.Kind, Name: change.Name})
	}

	return len(changes) > 0 && !slices.ContainsFunc(changes, isOther)
}
