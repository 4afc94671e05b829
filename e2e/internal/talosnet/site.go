package talosnet

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Port is the switch port at the other end of a card's cable.
type Port struct {
	// Native is the VLAN of untagged frames, and Tagged are the others.
	Native uint16
	Tagged []uint16
	// LACP makes the port a member of the machine's link aggregation. It then forwards only for an
	// 802.3ad bond, or with Fallback also as long as no member hears LACP.
	LACP, Fallback bool
	// Lease is the address that DHCP gives the card in the native VLAN, if any. It comes with the
	// VLAN's netmask and gateway, and the site's name servers.
	Lease netip.Addr
}

// Site is the network around a node.
type Site struct {
	// Ports has one port for each card.
	Ports []Port
	// Gateways has the router's address and the prefix length of each VLAN. The router connects them
	// with each other and with the Internet.
	Gateways map[uint16]netip.Prefix
	// Nameservers are the only DNS servers that answer. If there are none, every server answers.
	Nameservers []netip.Addr
}

// The reasons why a node cannot pull an image.
var (
	ErrNoDNS   = errors.New("dial tcp: lookup of the registry: i/o timeout")
	ErrNoRoute = errors.New("dial tcp: connect: network is unreachable")
)

// Connection is a node whose cables are plugged in.
type Connection struct {
	// Addresses are those that the Talos API reports, the leases last.
	Addresses []*network.AddressStatus
	// Shared are the virtual IPs, which the node has only while the control planes have chosen it.
	Shared []*network.AddressStatus

	static []netip.Addr
	site   Site
	vlans  map[*Link]uint16 // of the links whose frames the switch forwards
	routes []linkRoute      // the best first
	dns    []netip.Addr
}

type linkRoute struct {
	Route
	link *Link
}

// Connect plugs a node into the site.
func (site Site) Connect(s *Settings) *Connection {
	c := &Connection{site: site, vlans: map[*Link]uint16{}}
	var leasedDNS []netip.Addr
	for _, link := range s.Links {
		if !link.Up || link.Parent != nil && !link.Parent.Up {
			continue
		}
		c.addStatic(link)
		port, forwards := site.port(s, link)
		if !forwards {
			continue
		}
		c.vlans[link] = cmp.Or(link.VLAN, port.Native)
		if link.DHCP && link.VLAN == 0 && port.Lease.IsValid() {
			gateway := site.Gateways[port.Native]
			leasedDNS = site.Nameservers
			c.Addresses = append(c.Addresses, addressStatus(link, netip.PrefixFrom(port.Lease, gateway.Bits())))
			c.routes = append(c.routes,
				linkRoute{Route{Destination: gateway, Metric: network.DefaultRouteMetric}, link},
				linkRoute{Route{netip.PrefixFrom(gateway.Addr(), 0), gateway.Addr(), network.DefaultRouteMetric}, link})
		}
	}
	slices.SortStableFunc(c.routes, func(a, b linkRoute) int {
		return cmp.Or(b.Destination.Bits()-a.Destination.Bits(), cmp.Compare(a.Metric, b.Metric))
	})
	c.dns = s.Nameservers(leasedDNS)
	return c
}

// addStatic adds the addresses and routes of a link. Linux uses the routes of a link without a
// carrier too, and refuses a route whose gateway is not on the link.
func (c *Connection) addStatic(link *Link) {
	routes := slices.Clone(link.Routes)
	for _, address := range link.Addresses {
		c.Addresses = slices.Insert(c.Addresses, 0, addressStatus(link, address))
		c.static = append(c.static, address.Addr())
		routes = append(routes, Route{Destination: address})
	}
	if link.VIP.IsValid() {
		c.Shared = append(c.Shared, addressStatus(link, netip.PrefixFrom(link.VIP, link.VIP.BitLen())))
	}
	for _, route := range routes {
		onLink := func(r Route) bool { return !r.Gateway.IsValid() && r.Destination.Contains(route.Gateway) }
		if !route.Gateway.IsValid() || slices.ContainsFunc(routes, onLink) {
			c.routes = append(c.routes, linkRoute{route, link})
		}
	}
}

// port returns a port that forwards the frames of a link.
func (site Site) port(s *Settings, link *Link) (Port, bool) {
	if cmp.Or(link.Parent, link).Master != nil {
		return Port{}, false // the bond takes what its members receive
	}
	speaksLACP := func(l *Link) bool { return l.Carrier && l.Master != nil && l.Master.Mode == nethelpers.BondMode8023AD }
	fallsBack := !slices.ContainsFunc(s.Links, speaksLACP)
	for _, card := range s.Cards(link) {
		port := site.Ports[slices.Index(s.Links, card)]
		active := !port.LACP || speaksLACP(card) || port.Fallback && fallsBack
		if card.Up && card.Carrier && active && (link.VLAN == 0 || slices.Contains(port.Tagged, link.VLAN)) {
			return port, true
		}
	}
	return Port{}, false
}

// inVLAN reports whether the router looks for an address in this VLAN.
func (site Site) inVLAN(address netip.Addr, vlan uint16) bool {
	for _, other := range site.Gateways {
		if other.Contains(address) && other.Bits() > site.Gateways[vlan].Bits() {
			return false
		}
	}
	return site.Gateways[vlan].Contains(address)
}

// reaches reports whether the node's packets arrive at a host.
func (c *Connection) reaches(host netip.Addr) bool {
	for _, route := range c.routes {
		if !route.Destination.Contains(host) {
			continue
		}
		vlan, forwards := c.vlans[route.link]
		if route.Gateway.IsValid() {
			return forwards && route.Gateway == c.site.Gateways[vlan].Addr()
		}
		return forwards && c.site.inVLAN(host, vlan)
	}
	return false
}

// Address returns an address at which the node answers a host, or the zero value. A static one
// comes before a lease. Linux accepts packets for each of its addresses on every link.
func (c *Connection) Address(host netip.Addr) netip.Addr {
	for _, status := range c.Addresses {
		if address := status.TypedSpec().Address.Addr(); c.answers(address, host) {
			return address
		}
	}
	return netip.Addr{}
}

// Static returns every static address at which the node answers a host, the lowest first.
func (c *Connection) Static(host netip.Addr) []netip.Addr {
	all := slices.DeleteFunc(slices.Clone(c.static), func(address netip.Addr) bool { return !c.answers(address, host) })
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

func (c *Connection) answers(address, host netip.Addr) bool {
	for _, vlan := range c.vlans {
		if c.site.inVLAN(address, vlan) && c.reaches(host) {
			return true
		}
	}
	return false
}

// Pull returns the reason why the node cannot pull from a registry on the Internet, or nil.
func (c *Connection) Pull() error {
	registry := netip.MustParseAddr("203.0.113.1") // it stands for any host outside of the site
	if !c.Address(registry).IsValid() {
		return ErrNoRoute
	}
	for _, server := range c.dns {
		if c.reaches(server) && (len(c.site.Nameservers) == 0 || slices.Contains(c.site.Nameservers, server)) {
			return nil
		}
	}
	return ErrNoDNS
}
