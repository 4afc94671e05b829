package talosnet

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Statuses returns the links as the Talos API reports them, without the loopback interface.
func (s *Settings) Statuses() []*network.LinkStatus {
	all := make([]*network.LinkStatus, 0, len(s.Links))
	for _, link := range s.Links {
		all = append(all, s.status(link))
	}
	return all
}

// CmdlineSpecs returns the layer of the links' settings that the kernel command line makes (link_config.go).
func (s *Settings) CmdlineSpecs() (all []*network.LinkSpec) {
	for _, link := range s.Links {
		if link.inCmdline {
			spec := network.NewLinkSpec(network.ConfigNamespaceName, network.LayeredID(network.ConfigCmdline, network.LinkID(link.Name)))
			*spec.TypedSpec() = network.LinkSpecSpec{Name: link.Name, Up: true, Kind: link.Kind, Logical: link.Kind != "", ConfigLayer: network.ConfigCmdline}
			all = append(all, spec)
		}
	}
	return all
}

// Specs returns the merged settings of the links, as far as they are emulated. An MTU that nothing states is 0 (link_merge.go).
func (s *Settings) Specs() []*network.LinkSpec {
	all := make([]*network.LinkSpec, 0, len(s.Links))

	for _, link := range s.Links {
		spec := network.NewLinkSpec(network.NamespaceName, network.LinkID(link.Name))
		*spec.TypedSpec() = network.LinkSpecSpec{Name: link.Name, Up: link.Up, Kind: link.Kind, Logical: link.Kind != "", MTU: link.MTU}
		all = append(all, spec)
	}

	return all
}

func (s *Settings) status(link *Link) *network.LinkStatus {
	status := network.NewLinkStatus(network.NamespaceName, link.Name)
	spec := status.TypedSpec()
	*spec = network.LinkStatusSpec{
		Index: s.index(link), LinkIndex: s.index(link.Parent), MasterIndex: s.index(link.Master),
		Type: nethelpers.LinkEther, Kind: link.Kind, Alias: link.alias, AltNames: link.altNames, MTU: link.EffectiveMTU(),
		PermanentAddr: nethelpers.HardwareAddr(link.MAC), OperationalState: nethelpers.OperStateDown,
		HardwareAddr: nethelpers.HardwareAddr{0x02, 0xb0, 0x4d, 0, 0, 0}, // Linux invents one for an empty bond
	}
	// A bond and all its members use the address of the first member.
	if cards := s.Cards(cmp.Or(link.Master, link)); len(cards) > 0 {
		spec.HardwareAddr = nethelpers.HardwareAddr(cards[0].MAC)
	}
	if link.Master != nil {
		spec.SlaveKind = network.LinkKindBond
	}
	if link.Up {
		spec.Flags = nethelpers.LinkFlags(nethelpers.LinkUp)
	}
	if link.Up && slices.ContainsFunc(s.Cards(link), func(card *Link) bool { return card.Up && card.Carrier }) {
		spec.LinkState, spec.OperationalState = true, nethelpers.OperStateUp
	}
	spec.VLAN.VID, spec.BondMaster.Mode = link.VLAN, link.Mode
	return status
}

func addressStatus(link *Link, address netip.Prefix) *network.AddressStatus {
	status := network.NewAddressStatus(network.NamespaceName, network.AddressID(link.Name, address))
	*status.TypedSpec() = network.AddressStatusSpec{Address: address, LinkName: link.Name, Family: nethelpers.FamilyInet4}
	if address.Addr().Is6() {
		status.TypedSpec().Family = nethelpers.FamilyInet6
	}
	return status
}

// Routed returns the addresses among which etcd and the kubelet choose, the lowest first. They are those of all links with a
// carrier, whoever can reach them (node_address.go).
func (c *Connection) Routed(s *Settings) (all []netip.Addr) {
	for _, status := range c.Addresses {
		spec := status.TypedSpec()
		if s.status(s.find(spec.LinkName)).TypedSpec().LinkState && !spec.Address.Addr().IsLinkLocalUnicast() {
			all = append(all, spec.Address.Addr())
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// DefaultRoutes returns the default routes as the Talos API reports them. Netlink gives them no destination
// (controllers/network/route_status.go).
func (c *Connection) DefaultRoutes() (all []*network.RouteStatus) {
	for _, r := range c.routes {
		if r.Destination.Bits() != 0 {
			continue
		}
		family := nethelpers.FamilyInet4
		if r.Gateway.Is6() {
			family = nethelpers.FamilyInet6
		}
		status := network.NewRouteStatus(network.NamespaceName, network.RouteStatusID(nethelpers.TableMain, family, netip.Prefix{}, r.Gateway, r.Metric, r.link.Name))
		*status.TypedSpec() = network.RouteStatusSpec{Family: family, Gateway: r.Gateway, OutLinkName: r.link.Name, Table: nethelpers.TableMain, Priority: r.Metric}
		all = append(all, status)
	}
	return all
}

// index returns the kernel's number of a link, or 0 for nil. The loopback interface has 1.
func (s *Settings) index(link *Link) uint32 {
	if link == nil {
		return 0
	}
	return uint32(slices.Index(s.Links, link) + 2)
}

// EffectiveMTU returns the MTU that Linux gives the link. A member has that of its bond, and a VLAN
// cannot exceed that of its parent.
func (l *Link) EffectiveMTU() uint32 {
	switch {
	case l.Master != nil:
		return l.Master.EffectiveMTU()
	case l.Parent != nil:
		limit := l.Parent.EffectiveMTU()
		return min(cmp.Or(l.MTU, limit), limit)
	}
	return cmp.Or(l.MTU, 1500)
}
