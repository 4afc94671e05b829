package machineconfig

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// links is what a config says about cards, VLANs, bonds and bridges.
type links struct {
	all      []link
	aliases  map[string]string // the expression of each LinkAliasConfig, by its name
	vips     []netip.Addr
	vipLinks map[netip.Addr][]link
	// mentioned are the links that settings refer to without configuring them.
	mentioned []link
	ignored   []linkRef
	leases    int // how often a link explicitly uses DHCP
	// documented means that a link has a document. Then Talos runs DHCP only where it is asked for
	// (RunDefaultDHCPOperators).
	documented bool
	bgp        bool
	routed     bool           // a route has a gateway, or routes are learnt by BGP
	onLink     []netip.Prefix // the networks that are reached without a gateway
}

// link is one link of a config.
type link struct {
	linkRef
	// virtual means that the config creates the link, on top of those in lower.
	virtual     bool
	bond        bool
	unmonitored bool   // a bond with neither miimon nor arpInterval
	peer        string // the other end of a veth pair
	inner       bool   // no card carries it: a dummy or a tunnel
	lower       []linkRef
	addresses   []netip.Addr
	gateways    []netip.Addr // of its default routes
	dhcp        bool
	// vlan, mtu and the mode of a bond are as they are written, or "".
	vlan, mtu, mode string
}

// linkRef means a link by its name or by a deviceSelector.
type linkRef struct {
	name     string
	selector *yaml.Node
}

// linkKinds are the documents with the addresses of a link, since Talos 1.12.
var linkKinds = strings.Fields(effective.AddressKinds)

// linkMentions are the keys that refer to a link, apart from those of VIPs and of the links that rest on it.
var linkMentions = []place{
	at("EthernetConfig", "name"), at("HCloudVIPConfig", "link"),
	at("BGPInstanceConfig", "advertise"), at("BGPInstanceConfig", "vrf"), at("BGPInstanceConfig", "neighbors.link"),
	at("RoutingRuleConfig", "iifName"), at("RoutingRuleConfig", "oifName"),
	at(mainKind, "machine.network.interfaces.bond.primary"), at(mainKind, "machine.network.interfaces.bridgePort.master"),
}

func (l *links) read(kind string, d *yaml.Node) {
	for _, key := range linkMentions {
		for _, value := range key.in(kind, d) {
			l.mentioned = append(l.mentioned, link{linkRef: linkRef{name: scalar(value)}})
		}
	}
	name := scalar(d, "name")
	switch {
	case kind == mainKind:
		for _, device := range items(find(d, "machine", "network", "interfaces")) {
			l.readDevice(device)
		}
	case kind == "DHCPv4Config", kind == "DHCPv6Config":
		l.leases++
		l.all = append(l.all, link{linkRef: linkRef{name: name}, dhcp: true})
	case kind == "BGPInstanceConfig":
		l.routed, l.bgp = true, true
	case kind == "Layer2VIPConfig":
		l.addVIP(name, link{linkRef: linkRef{name: scalar(d, "link")}})
	case kind == "LinkAliasConfig":
		if l.aliases == nil {
			l.aliases = map[string]string{}
		}
		l.aliases[name] = scalar(d, "selector", "match")
	case slices.Contains(linkKinds, kind):
		one := link{linkRef: linkRef{name: name}, virtual: kind != "LinkConfig", bond: kind == "BondConfig", lower: namedLinks(find(d, "links"))}
		one.inner, l.documented = kind == "DummyLinkConfig" || kind == "WireguardConfig" || kind == "VethConfig", true
		one.peer = scalar(d, "peer", "name")
		if parent := scalar(d, "parent"); parent != "" {
			one.lower = append(one.lower, linkRef{name: parent})
		}
		l.add(one, d)
	}
}

// readDevice reads an entry of machine.network.interfaces.
func (l *links) readDevice(d *yaml.Node) {
	if isTrue(scalar(d, "ignore")) {
		l.ignored = append(l.ignored, linkRef{scalar(d, "interface"), find(d, "deviceSelector")})
		return
	}
	has := func(key string) bool {
		section := find(d, key)
		return section != nil && section.Kind == yaml.MappingNode
	}
	one := link{
		linkRef: linkRef{scalar(d, "interface"), find(d, "deviceSelector")},
		virtual: has("bond") || has("bridge") || has("wireguard") || isTrue(scalar(d, "dummy")), bond: has("bond"),
		inner: has("wireguard") || isTrue(scalar(d, "dummy")),
		lower: slices.Concat(namedLinks(find(d, "bond", "interfaces")), namedLinks(find(d, "bridge", "interfaces"))),
	}
	for _, selector := range items(find(d, "bond", "deviceSelectors")) {
		one.lower = append(one.lower, linkRef{selector: selector})
	}
	l.add(one, d)
	for _, vlan := range items(find(d, "vlans")) {
		l.add(link{linkRef: linkRef{name: vlanName(one.name, scalar(vlan, "vlanId"))}, virtual: true, lower: []linkRef{one.linkRef}}, vlan)
	}
}

// vlanName returns the name that Talos gives to a VLAN, or "" if that depends on the machine.
func vlanName(parent, id string) string {
	number, err := strconv.ParseUint(id, 10, 12)
	if err != nil || parent == "" {
		return ""
	}
	return nethelpers.VLANLinkName(parent, uint16(number))
}

// add adds a link with the addresses and routes in d, which may have either form of a config.
func (l *links) add(one link, d *yaml.Node) {
	if one.dhcp = isTrue(scalar(d, "dhcp")); one.dhcp {
		l.leases++
	}
	one.vlan, one.mtu, one.mode = scalar(d, "vlanId")+scalar(d, "vlanID"), scalar(d, "mtu"), scalar(d, "bond", "mode")+scalar(d, "bondMode")
	options := cmp.Or(find(d, "bond"), d)
	one.unmonitored = one.bond && scalar(options, "miimon")+scalar(options, "arpInterval") == ""
	l.addVIP(scalar(d, "vip", "ip"), one)
	address := func(text string) {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			one.addresses, l.onLink = append(one.addresses, prefix.Addr()), append(l.onLink, prefix)
		} else if addr, err := netip.ParseAddr(text); err == nil {
			one.addresses = append(one.addresses, addr)
		}
	}
	address(scalar(d, "cidr"))
	for _, item := range items(find(d, "addresses")) {
		address(item.Value + scalar(item, "address"))
	}
	for _, route := range items(find(d, "routes")) {
		to, _ := netip.ParsePrefix(scalar(route, "network") + scalar(route, "destination")) // a default route needs none
		if gateway, err := netip.ParseAddr(scalar(route, "gateway")); err == nil && to.Bits() <= 0 {
			one.gateways = append(one.gateways, gateway)
		}
		if scalar(route, "gateway") != "" {
			l.routed = true
		} else if to.IsValid() {
			l.onLink = append(l.onLink, to)
		}
	}
	l.all = append(l.all, one)
}

func (l *links) addVIP(text string, on link) {
	vip, err := netip.ParseAddr(text)
	if err != nil {
		return
	}
	if l.vipLinks == nil {
		l.vipLinks = map[netip.Addr][]link{}
	}
	l.vips = append(l.vips, vip)
	l.vipLinks[vip] = append(l.vipLinks[vip], on)
}

// creates reports whether a reference means a link that the config makes.
func (one link) creates(ref linkRef) bool {
	isPeer := one.peer != "" && one.peer == ref.name
	isVLANOfSelected := one.name == "" && one.vlan != "" && strings.HasSuffix(ref.name, "."+one.vlan)
	isMeant := one.linkRef == ref || isPeer || isVLANOfSelected
	return one.virtual && isMeant
}

func namedLinks(list *yaml.Node) []linkRef {
	refs := make([]linkRef, 0, len(items(list)))
	for _, name := range items(list) {
		refs = append(refs, linkRef{name: name.Value})
	}
	return refs
}

func items(list *yaml.Node) []*yaml.Node {
	if list == nil || list.Kind != yaml.SequenceNode {
		return nil
	}
	return list.Content
}

// addressless reports whether the config leaves every card without an address. A node that speaks
// BGP needs none there.
func (l *links) addressless() bool {
	return l.documented && l.leases == 0 && !l.bgp &&
		!slices.ContainsFunc(l.all, func(one link) bool { return len(one.addresses) > 0 && !one.inner && one.name != "lo" })
}

// with returns the links that have an address.
func (l *links) with(ip netip.Addr) []link {
	return slices.DeleteFunc(slices.Clone(l.all), func(one link) bool { return !slices.Contains(one.addresses, ip) })
}

// count returns how often the config gives an address to a link.
func (l *links) count(ip netip.Addr) (n int) {
	for _, one := range l.all {
		n += len(slices.DeleteFunc(slices.Clone(one.addresses), func(a netip.Addr) bool { return a != ip }))
	}
	return n
}

// below returns what some links rest on and the config does not create. The machine must have it.
func (l *links) below(top []link) []linkRef {
	var queue, found []linkRef
	for _, one := range top {
		if queue = append(queue, one.lower...); !one.virtual {
			queue = append(queue, one.linkRef)
		}
	}
	seen := map[linkRef]bool{{}: true}
	for ; len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if seen[ref] {
			continue
		}
		seen[ref] = true
		if i := slices.IndexFunc(l.all, func(one link) bool { return one.creates(ref) }); i >= 0 {
			queue = append(queue, l.all[i].lower...)
		} else {
			found = append(found, ref)
		}
	}
	return found
}
