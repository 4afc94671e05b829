package machineconfig

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// traits names links by what they are, because their names and forms differ. What the inventory says about a node's
// network is its own choice.
func (l *links) traits(n inventory.Node) (all []string) {
	own, _ := n.Network() // the inventory reports an error
	if n.NetworkFrom == inventory.NetworkFromPatches {
		own = inventory.Network{Address: own.Address}
	}
	for _, one := range l.All {
		if one.MTU != "" && one.MTU != strconv.Itoa(int(own.MTU)) {
			all = append(all, linkTrait+"the MTU "+one.MTU)
		}
		name := "the link " + one.Name
		if one.vlan != "" {
			name = "the VLAN " + one.vlan
		}
		if !one.Virtual || one.vlan == strconv.Itoa(int(own.VLAN)) || own.Bond != nil && one.Name == own.Bond.Name {
			continue
		}
		if all = append(all, linkTrait+name); one.dhcp || len(one.addresses) > 0 || slices.ContainsFunc(l.All, func(o Link) bool { return o.dhcp && o.Name == one.Name }) {
			all = append(all, linkTrait+"an address on "+name)
		}
	}
	return all
}

// linkDetails are the traits of what is set on a node's links. They name no NIC, because machines differ in those, and no value (I9).
type linkDetails struct {
	has, settled []string
	// given is what the inventory puts into the config.
	given inventory.Network
	ip    netip.Addr
	// counts has the numbers of additional addresses and routes, by their traits.
	counts map[string]int
}

var (
	// linkSections are those of machine.network.interfaces whose keys are at the top of a document in the other form.
	linkSections = strings.Fields("vlans bond bridge wireguard")
	// basicLinkKeys say which link is meant, or have traits that do not depend on the form. Every other key is a trait.
	basicLinkKeys = strings.Fields("apiVersion kind name interface interfaces deviceSelector deviceSelectors selector link links parent " +
		"vlanId vlanID mode bondMode dummy up mtu dhcp vip cidr addresses.address routes.network routes.destination routes.gateway")
)

func (c Config) describeLinks(n inventory.Node, documents []Document) *linkDetails {
	l := &c.Of().Facts.Links
	d := &linkDetails{counts: map[string]int{}}
	d.ip, _ = netip.ParseAddr(n.IP) // countAddresses does without it
	if n.NetworkFrom != inventory.NetworkFromPatches {
		d.given, _ = n.Network() // the inventory reports an error
	}
	d.countAddresses(l)
	for _, doc := range documents {
		p := Place{Kind: doc.Kind}
		if Within(OwnNetwork, p) && !Within(HostnamePlaces, p) {
			d.readLink(p, doc.Root)
		}
		for _, device := range Items(Find(doc.Root, "machine", "network", "interfaces")) {
			d.readLink(p, device)
		}
	}
	for trait, count := range d.counts {
		d.has = append(d.has, countEntries(trait, count)...)
	}
	if l.Leases > 0 {
		d.add(linkTrait+"DHCP on a link", len(l.With(d.ip)) == 0) // dhcpTrait is for the node's own address
	}
	if len(l.vips) > 0 && c.ControlPlane() {
		d.add("a virtual IP", d.given.VIP.IsValid())
	}
	return d
}

func (d *linkDetails) add(trait string, settled bool) {
	if settled {
		d.settled = append(d.settled, trait)
	} else {
		d.has = append(d.has, trait)
	}
}

func (d *linkDetails) count(things string, ipv6 bool) {
	family := "IPv4 "
	if ipv6 {
		family = "IPv6 "
	}
	d.counts[linkTrait+"additional "+family+things]++
}

// countAddresses takes the first address of a node without an ip and without DHCP for its own.
func (d *linkDetails) countAddresses(l *links) {
	for _, one := range l.All {
		for _, address := range one.addresses {
			if !d.ip.IsValid() && l.Leases == 0 {
				d.ip = address
			}
			if address != d.ip {
				d.count("addresses", address.Is6())
			}
		}
	}
}

// countRoutes leaves out the way to the node's gateway, which the inventory or DHCP gives to a new node.
func (d *linkDetails) countRoutes(routes []*yaml.Node) {
	for _, route := range routes {
		to, _ := netip.ParsePrefix(Scalar(route, "network") + Scalar(route, "destination")) // a default route needs none
		gateway, _ := netip.ParseAddr(Scalar(route, "gateway"))                             // a route on the link has none
		ipv6 := to.Addr().Is6() || gateway.Is6()
		isDefault := to.Bits() <= 0 && ipv6 == d.ip.Is6()
		reachesGateway := to.IsSingleIP() && slices.ContainsFunc(routes, func(other *yaml.Node) bool { return Scalar(other, "gateway") == to.Addr().String() })
		if !isDefault && !reachesGateway {
			d.count("routes", ipv6)
		}
	}
}

// readLink reads a document, or an entry of machine.network.interfaces.
func (d *linkDetails) readLink(top Place, link *yaml.Node) {
	d.countRoutes(slices.Concat(FindAll(link, "routes"), FindAll(link, "vlans", "routes")))
	isGivenBond := d.given.Bond != nil && d.given.Bond.Name == Scalar(link, "name")+Scalar(link, "interface")
	WalkEntries(top, link, 0, func(e Entry) bool {
		if key := nameLinkSetting(e); key != "" {
			d.add(linkTrait+"the link setting "+key, isGivenBond && isBondOption(key))
		}
		return true
	})
}

// nameLinkSetting returns "" for a value that is no trait. A key that Talos does not define may be secret (I9).
func nameLinkSetting(e Entry) string {
	isUnset := len(e.Node.Content) == 0 && slices.Contains([]string{"", "0", "false", "null"}, e.Node.Value)
	if e.IsKey || isUnset {
		return ""
	}
	path := slices.DeleteFunc(slices.Clone(e.Path), func(key string) bool { return slices.Contains(linkSections, key) })
	key := strings.Join(path, ".")
	if key == "" || key == "addresses" || key == "routes" || slices.Contains(basicLinkKeys, path[0]) || slices.Contains(basicLinkKeys, key) {
		return ""
	}
	if slices.ContainsFunc(path, func(name string) bool { return !IsField(Place{e.Kind, []string{name}}) }) {
		return ""
	}
	return key
}

func isBondOption(key string) bool {
	for _, keys := range bondOptions {
		if key == keys.device || key == keys.document {
			return true
		}
	}
	return false
}
