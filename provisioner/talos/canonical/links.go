package canonical

import (
	"bytes"
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// The rules in links*.go are those of Talos' controllers/network: link_config.go, address_config.go, route_config.go,
// operator_config.go, operator_vip_config.go, device_config.go and link_alias_config.go.

// otherNICs names the DHCPv4Config that stands for Talos' default: DHCP on each NIC that the config does not mention.
const otherNICs = "other NICs"

// links adds the effective settings of each link. Their names are the kernel's, as far as the hardware is known.
func (b *builder) links() {
	b.convert(strings.Fields(LinkKinds)...)
	s := b.collectLinks()
	for _, d := range s.documents {
		name := d.Name()
		if b.form.index(d.Kind(), name) >= 0 { // one virtual IP on two links
			name += " on " + *partsOf(d).name
		}
		b.merge(d.Kind(), name, withoutHeader(encode(d)))
	}
	for _, alias := range b.cfg.NetworkLinkAliasConfigs() {
		if !s.names.used[alias.Name()] || len(s.left) > 0 || b.mentionsElsewhere(alias.Name()) {
			b.add(network.LinkAliasKind, alias.Name(), "selector", object("match", joinConditions(conditions(alias.LinkSelector().String(), celenv.LinkLocator()))))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.selectors)) {
		b.add(network.LinkAliasKind, name, "deviceSelector", encode(s.selectors[name]))
	}
	if len(s.left) > 0 {
		b.keep("machine.network.interfaces", encode(s.left))
	}
}

// mentionsElsewhere reports whether a document whose names are not resolved may use an alias.
func (b *builder) mentionsElsewhere(alias string) bool {
	prefix, _, _ := strings.Cut(alias, "%")
	return slices.ContainsFunc(b.documents, func(d *decoded) bool {
		if d.kind == Legacy || d.kind == network.LinkAliasKind {
			return false
		}
		text := appendText(nil, d.unknown)
		if d.typed != nil && !isAboutLink(d.kind) {
			text = appendText(appendText(text, nodeOf(d.name)), d.normalized())
		}
		return bytes.Contains(text, []byte(`"`+prefix))
	})
}

// isAboutLink reports whether the documents of a kind name a link.
func isAboutLink(kind string) bool {
	return kind != network.LinkAliasKind && slices.Contains(strings.Fields(LinkKinds), kind)
}

// namedDocument is a document of machinery with a name.
type namedDocument interface {
	config.Document
	config.NamedDocument
}

// linkSet collects what a config does to the links of a node. A later document overrides an earlier one.
type linkSet struct {
	names     linkNames
	documents []namedDocument
	// selectors are those of machine.network.interfaces that were not evaluated, by the name that stands for their links.
	selectors map[string]*v1alpha1.NetworkDeviceSelector
	// left are the entries of machine.network.interfaces that no document can express.
	left []*v1alpha1.Device
}

// collectLinks converts machine.network.interfaces, and merges the link documents into the result.
func (b *builder) collectLinks() *linkSet {
	s := &linkSet{names: newLinkNames(b.cfg.NetworkLinkAliasConfigs(), b.hw.Links), selectors: map[string]*v1alpha1.NetworkDeviceSelector{}}
	if n := b.legacy.MachineConfig.MachineNetwork; n != nil { //nolint:staticcheck // the legacy form
		s.addDevices(n.NetworkInterfaces) //nolint:staticcheck // the legacy form
	}
	for _, d := range b.documents {
		if d.typed != nil && isAboutLink(d.kind) {
			s.add(d.typed.Clone().(namedDocument)) //nolint:forcetypeassert // all these kinds have names
		}
	}
	if b.cfg.RunDefaultDHCPOperators() {
		s.addDefaultDHCP()
	}
	for _, d := range s.documents {
		fillLinkDefaults(d)
	}
	s.documents = slices.DeleteFunc(slices.Clone(s.documents), s.isImplied)
	return s
}

// linkParts are the fields of a document that refer to links. Those that its kind lacks are nil.
type linkParts struct {
	name    *string // of the link that it is about
	common  *network.CommonLinkConfig
	members []string
}

func partsOf(document namedDocument) linkParts {
	switch d := document.(type) {
	case *network.LinkConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.BondConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, d.BondLinks}
	case *network.BridgeConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, d.BridgeLinks}
	case *network.VRFConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, d.VRFLinks}
	case *network.VLANConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.DummyLinkConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.WireguardConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.MacVLANConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.VXLANConfigV1Alpha1:
		return linkParts{&d.MetaName, &d.CommonLinkConfig, nil}
	case *network.VethConfigV1Alpha1:
		return linkParts{new(d.MetaName), &d.CommonLinkConfig, nil} // Talos does not resolve this name
	case *network.DHCPv4ConfigV1Alpha1:
		return linkParts{name: &d.MetaName}
	case *network.DHCPv6ConfigV1Alpha1:
		return linkParts{name: &d.MetaName}
	case *network.Layer2VIPConfigV1Alpha1:
		return linkParts{name: &d.LinkName}
	case *network.HCloudVIPConfigV1Alpha1:
		return linkParts{name: &d.LinkName}
	}
	return linkParts{name: new(document.Name())}
}

// add resolves the names in a document, and merges it.
func (s *linkSet) add(d namedDocument) {
	parts := partsOf(d)
	*parts.name = s.names.resolve(*parts.name)
	for i, member := range parts.members {
		parts.members[i] = s.names.resolve(member)
	}
	if vlan, isVLAN := d.(*network.VLANConfigV1Alpha1); isVLAN {
		vlan.ParentLinkConfig = s.names.resolve(vlan.ParentLinkConfig)
	}
	s.merge(d)
}

// merge joins a document with an earlier one about the same link. A LinkConfig joins a link of any kind.
func (s *linkSet) merge(d namedDocument) {
	next := partsOf(d)
	i := slices.IndexFunc(s.documents, func(other namedDocument) bool {
		old := partsOf(other)
		bothLinks := old.common != nil && next.common != nil && (d.Kind() == network.LinkKind || other.Kind() == network.LinkKind)
		return other.Name() == d.Name() && *old.name == *next.name && (bothLinks || other.Kind() == d.Kind())
	})
	if i < 0 {
		s.documents = append(s.documents, d)
		return
	}
	old := partsOf(s.documents[i])
	if next.common != nil {
		next.common.LinkMTU = cmp.Or(next.common.LinkMTU, old.common.LinkMTU)
		next.common.LinkMulticast = cmp.Or(next.common.LinkMulticast, old.common.LinkMulticast)
		next.common.LinkAddresses = slices.Concat(old.common.LinkAddresses, next.common.LinkAddresses)
		next.common.LinkRoutes = slices.Concat(old.common.LinkRoutes, next.common.LinkRoutes)
	}
	switch {
	case d.Kind() == network.LinkKind:
		*old.common = *next.common
	case len(old.members) > 0 && !slices.Equal(old.members, next.members): // the members of both are enslaved
		s.documents = append(s.documents, d)
	default:
		s.documents[i] = d
	}
}

// addDefaultDHCP names the NICs that get DHCP by default, as far as they are known.
func (s *linkSet) addDefaultDHCP() {
	unknown := len(s.names.links) == 0 || len(s.left) > 0
	var free []Link
	for _, l := range s.names.links {
		if l.Physical && len(s.left) == 0 && !slices.ContainsFunc(s.documents, func(d namedDocument) bool {
			return d.Name() == l.Name || slices.Contains(partsOf(d).members, l.Name)
		}) {
			free = append(free, l)
		}
	}
	for _, l := range free {
		if l.Preconfigured { // the next boot may have another command line
			unknown = true
		} else {
			s.merge(network.NewDHCPv4ConfigV1Alpha1(l.Name))
		}
	}
	if unknown {
		s.merge(network.NewDHCPv4ConfigV1Alpha1(otherNICs))
	}
}

// isImplied reports whether a LinkConfig only brings up a link that is up anyway, as a member or for DHCP.
func (s *linkSet) isImplied(d namedDocument) bool {
	link, isLink := d.(*network.LinkConfigV1Alpha1)
	if !isLink || !reflect.DeepEqual(link.CommonLinkConfig, network.CommonLinkConfig{LinkUp: new(true)}) {
		return false
	}
	return slices.ContainsFunc(s.documents, func(other namedDocument) bool {
		_, isDHCP := other.(config.NetworkDHCPConfig)
		return isDHCP && other.Name() == d.Name() || slices.Contains(partsOf(other).members, d.Name())
	})
}
