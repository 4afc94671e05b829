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
	All      []Link
	aliases  map[string]string // the expression of each LinkAliasConfig, by its name
	vips     []netip.Addr
	vipLinks map[netip.Addr][]Link
	// mentioned are the links that settings refer to without configuring them.
	mentioned []Link
	ignored   []LinkRef
	Leases    int // how often a link explicitly uses DHCP
	// documented means that a link has a document. Then Talos runs DHCP only where it is asked for
	// (RunDefaultDHCPOperators).
	documented bool
	bgp        bool
	routed     bool           // a route has a gateway, or routes are learnt by BGP
	onLink     []netip.Prefix // the networks that are reached without a gateway
}

// Link is one link of a config.
type Link struct {
	LinkRef
	// Virtual means that the config creates the link, on top of those in lower.
	Virtual     bool
	bond        bool
	unmonitored bool   // a bond with neither miimon nor arpInterval
	peer        string // the other end of a veth pair
	Inner       bool   // no card carries it: a dummy or a tunnel
	lower       []LinkRef
	addresses   []netip.Addr
	gateways    []netip.Addr // of its default routes
	dhcp        bool
	// vlan, MTU and the mode of a bond are as they are written, or "".
	vlan, MTU, mode string
}

// LinkRef means a link by its name or by a deviceSelector.
type LinkRef struct {
	Name     string
	Selector *yaml.Node
}

// LinkKinds are the documents with the addresses of a link, since Talos 1.12.
var LinkKinds = strings.Fields(effective.AddressKinds)

// linkMentions are the keys that refer to a link, apart from those of VIPs and of the links that rest on it.
var linkMentions = []Place{
	At("EthernetConfig", "name"), At("HCloudVIPConfig", "link"),
	At("BGPInstanceConfig", "advertise"), At("BGPInstanceConfig", "vrf"), At("BGPInstanceConfig", "neighbors.link"),
	At("RoutingRuleConfig", "iifName"), At("RoutingRuleConfig", "oifName"),
	At(MainKind, "machine.network.interfaces.bond.primary"), At(MainKind, "machine.network.interfaces.bridgePort.master"),
}

func (l *links) read(kind string, d *yaml.Node) {
	for _, key := range linkMentions {
		for _, value := range key.in(kind, d) {
			l.mentioned = append(l.mentioned, Link{LinkRef: LinkRef{Name: Scalar(value)}})
		}
	}
	name := Scalar(d, "name")
	switch {
	case kind == MainKind:
		for _, device := range Items(Find(d, "machine", "network", "interfaces")) {
			l.readDevice(device)
		}
	case kind == "DHCPv4Config", kind == "DHCPv6Config":
		l.Leases++
		l.All = append(l.All, Link{LinkRef: LinkRef{Name: name}, dhcp: true})
	case kind == "BGPInstanceConfig":
		l.routed, l.bgp = true, true
	case kind == "Layer2VIPConfig":
		l.addVIP(name, Link{LinkRef: LinkRef{Name: Scalar(d, "link")}})
	case kind == "LinkAliasConfig":
		if l.aliases == nil {
			l.aliases = map[string]string{}
		}
		l.aliases[name] = Scalar(d, "selector", "match")
	case slices.Contains(LinkKinds, kind):
		one := Link{LinkRef: LinkRef{Name: name}, Virtual: kind != "LinkConfig", bond: kind == "BondConfig", lower: namedLinks(Find(d, "links"))}
		one.Inner, l.documented = kind == "DummyLinkConfig" || kind == "WireguardConfig" || kind == "VethConfig", true
		one.peer = Scalar(d, "peer", "name")
		if parent := Scalar(d, "parent"); parent != "" {
			one.lower = append(one.lower, LinkRef{Name: parent})
		}
		l.add(one, d)
	}
}

// readDevice reads an entry of machine.network.interfaces.
func (l *links) readDevice(d *yaml.Node) {
	if IsTrue(Scalar(d, "ignore")) {
		l.ignored = append(l.ignored, LinkRef{Scalar(d, "interface"), Find(d, "deviceSelector")})
		return
	}
	has := func(key string) bool {
		section := Find(d, key)
		return section != nil && section.Kind == yaml.MappingNode
	}
	one := Link{
		LinkRef: LinkRef{Scalar(d, "interface"), Find(d, "deviceSelector")},
		Virtual: has("bond") || has("bridge") || has("wireguard") || IsTrue(Scalar(d, "dummy")), bond: has("bond"),
		Inner: has("wireguard") || IsTrue(Scalar(d, "dummy")),
		lower: slices.Concat(namedLinks(Find(d, "bond", "interfaces")), namedLinks(Find(d, "bridge", "interfaces"))),
	}
	for _, selector := range Items(Find(d, "bond", "deviceSelectors")) {
		one.lower = append(one.lower, LinkRef{Selector: selector})
	}
	l.add(one, d)
	for _, vlan := range Items(Find(d, "vlans")) {
		l.add(Link{LinkRef: LinkRef{Name: vlanName(one.Name, Scalar(vlan, "vlanId"))}, Virtual: true, lower: []LinkRef{one.LinkRef}}, vlan)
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
func (l *links) add(one Link, d *yaml.Node) {
	if one.dhcp = IsTrue(Scalar(d, "dhcp")); one.dhcp {
		l.Leases++
	}
	one.vlan, one.MTU, one.mode = Scalar(d, "vlanId")+Scalar(d, "vlanID"), Scalar(d, "mtu"), Scalar(d, "bond", "mode")+Scalar(d, "bondMode")
	options := cmp.Or(Find(d, "bond"), d)
	one.unmonitored = one.bond && Scalar(options, "miimon")+Scalar(options, "arpInterval") == ""
	l.addVIP(Scalar(d, "vip", "ip"), one)
	address := func(text string) {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			one.addresses, l.onLink = append(one.addresses, prefix.Addr()), append(l.onLink, prefix)
		} else if addr, err := netip.ParseAddr(text); err == nil {
			one.addresses = append(one.addresses, addr)
		}
	}
	address(Scalar(d, "cidr"))
	for _, item := range Items(Find(d, "addresses")) {
		address(item.Value + Scalar(item, "address"))
	}
	for _, route := range Items(Find(d, "routes")) {
		to, _ := netip.ParsePrefix(Scalar(route, "network") + Scalar(route, "destination")) // a default route needs none
		if gateway, err := netip.ParseAddr(Scalar(route, "gateway")); err == nil && to.Bits() <= 0 {
			one.gateways = append(one.gateways, gateway)
		}
		if Scalar(route, "gateway") != "" {
			l.routed = true
		} else if to.IsValid() {
			l.onLink = append(l.onLink, to)
		}
	}
	l.All = append(l.All, one)
}

func (l *links) addVIP(text string, on Link) {
	vip, err := netip.ParseAddr(text)
	if err != nil {
		return
	}
	if l.vipLinks == nil {
		l.vipLinks = map[netip.Addr][]Link{}
	}
	l.vips = append(l.vips, vip)
	l.vipLinks[vip] = append(l.vipLinks[vip], on)
}

// creates reports whether a reference means a link that the config makes.
func (one Link) creates(ref LinkRef) bool {
	isPeer := one.peer != "" && one.peer == ref.Name
	isVLANOfSelected := one.Name == "" && one.vlan != "" && strings.HasSuffix(ref.Name, "."+one.vlan)
	isMeant := one.LinkRef == ref || isPeer || isVLANOfSelected
	return one.Virtual && isMeant
}

func namedLinks(list *yaml.Node) []LinkRef {
	refs := make([]LinkRef, 0, len(Items(list)))
	for _, name := range Items(list) {
		refs = append(refs, LinkRef{Name: name.Value})
	}
	return refs
}

// Items returns the entries of a YAML sequence, and nil for anything else.
func Items(list *yaml.Node) []*yaml.Node {
	if list == nil || list.Kind != yaml.SequenceNode {
		return nil
	}
	return list.Content
}

// addressless reports whether the config leaves every card without an address. A node that speaks
// BGP needs none there.
func (l *links) addressless() bool {
	return l.documented && l.Leases == 0 && !l.bgp &&
		!slices.ContainsFunc(l.All, func(one Link) bool { return len(one.addresses) > 0 && !one.Inner && one.Name != "lo" })
}

// With returns the links that have an address.
func (l *links) With(ip netip.Addr) []Link {
	return slices.DeleteFunc(slices.Clone(l.All), func(one Link) bool { return !slices.Contains(one.addresses, ip) })
}

// count returns how often the config gives an address to a link.
func (l *links) count(ip netip.Addr) (n int) {
	for _, one := range l.All {
		n += len(slices.DeleteFunc(slices.Clone(one.addresses), func(a netip.Addr) bool { return a != ip }))
	}
	return n
}

// Below returns what some links rest on and the config does not create. The machine must have it.
func (l *links) Below(top []Link) []LinkRef {
	var queue, found []LinkRef
	for _, one := range top {
		if queue = append(queue, one.lower...); !one.Virtual {
			queue = append(queue, one.LinkRef)
		}
	}
	seen := map[LinkRef]bool{{}: true}
	for ; len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if seen[ref] {
			continue
		}
		seen[ref] = true
		if i := slices.IndexFunc(l.All, func(one Link) bool { return one.creates(ref) }); i >= 0 {
			queue = append(queue, l.All[i].lower...)
		} else {
			found = append(found, ref)
		}
	}
	return found
}
