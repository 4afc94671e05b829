package canonical

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	specs "github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// fillLinkDefaults gives each setting its effective value, and sorts the lists whose order Talos ignores.
func fillLinkDefaults(document namedDocument) {
	if common := partsOf(document).common; common != nil {
		fillCommonDefaults(common)
	}
	switch d := document.(type) {
	case *network.BondConfigV1Alpha1:
		fillBondDefaults(d)
	case *network.BridgeConfigV1Alpha1:
		slices.Sort(d.BridgeLinks)
		d.BridgeSTP.BridgeSTPEnabled, d.BridgeVLAN.BridgeVLANFiltering = new(d.STP().Enabled().ValueOrZero()), new(d.VLAN().FilteringEnabled().ValueOrZero())
	case *network.VLANConfigV1Alpha1:
		d.VLANModeConfig = new(d.VLANMode().ValueOr(nethelpers.VLANProtocol8021Q))
	case *network.WireguardConfigV1Alpha1:
		slices.SortStableFunc(d.WireguardPeers, func(a, b network.WireguardPeer) int { return cmp.Compare(a.WireguardPublicKey, b.WireguardPublicKey) })
	case *network.VethConfigV1Alpha1:
		fillCommonDefaults(&d.VethPeer.CommonLinkConfig)
	case *network.DHCPv4ConfigV1Alpha1:
		d.ConfigRouteMetric, d.ConfigClientIdentifier = d.RouteMetric().ValueOr(specs.DefaultRouteMetric), new(d.ClientIdentifier())
		d.ConfigIgnoreHostname, d.ConfigIgnoreRoutes = new(d.IgnoreHostname().ValueOrZero()), new(d.IgnoreRoutes().ValueOrZero())
	case *network.DHCPv6ConfigV1Alpha1:
		d.ConfigRouteMetric, d.ConfigClientIdentifier = d.RouteMetric().ValueOr(specs.DefaultRouteMetric), new(d.ClientIdentifier())
		d.ConfigIgnoreHostname = new(d.IgnoreHostname().ValueOrZero())
	}
}

func fillCommonDefaults(c *network.CommonLinkConfig) {
	c.LinkUp = cmp.Or(c.LinkUp, new(true))
	for i := range c.LinkRoutes {
		fillRouteDefaults(&c.LinkRoutes[i])
	}
	for i, address := range c.LinkAddresses {
		if address.Scope() == nethelpers.ScopeGlobal {
			c.LinkAddresses[i].AddressScope = nil
		}
	}
	c.LinkAddresses = lastOfEach(c.LinkAddresses, func(a network.AddressConfig) string { return a.AddressAddress.String() })
	c.LinkRoutes = lastOfEach(c.LinkRoutes, func(r network.RouteConfig) string {
		return fmt.Sprint(r.RouteTable, " ", r.RouteDestination.Prefix, " ", r.RouteGateway.Addr, " ", r.RouteMetric)
	})
}

// fillRouteDefaults follows RouteSpecSpec.Normalize.
func fillRouteDefaults(r *network.RouteConfig) {
	if !r.RouteDestination.IsValid() {
		everywhere := netip.IPv4Unspecified()
		if r.RouteGateway.Is6() || r.RouteSource.Addr == netip.IPv6Unspecified() {
			everywhere = netip.IPv6Unspecified()
		}
		r.RouteDestination.Prefix = netip.PrefixFrom(everywhere, 0)
	}
	for _, address := range []*meta.Addr{&r.RouteGateway, &r.RouteSource} {
		if address.IsUnspecified() && address.Is6() == r.RouteDestination.Addr().Is6() {
			*address = meta.Addr{}
		}
	}
	r.RouteMetric, r.RouteTable = cmp.Or(r.RouteMetric, specs.DefaultRouteMetric), cmp.Or(r.RouteTable, nethelpers.TableMain)
}

// lastOfEach sorts items by the IDs of the resources that Talos makes of them. The last item with an ID counts.
func lastOfEach[T any](items []T, id func(T) string) []T {
	if len(items) == 0 {
		return nil
	}
	slices.Reverse(items)
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(id(a), id(b)) })
	return slices.CompactFunc(items, func(a, b T) bool { return id(a) == id(b) })
}

// clearZeroOptions removes the options that say what their absence says.
func clearZeroOptions(d *network.BondConfigV1Alpha1) {
	active := d.BondADLACPActive // only here, Talos tells zero from no value
	for _, field := range reflect.ValueOf(d).Elem().Fields() {
		if field.Kind() == reflect.Pointer && !field.IsNil() && field.Elem().IsZero() {
			field.SetZero()
		}
	}
	d.BondADLACPActive, d.BondUseCarrier, d.BondMode = active, nil, new(d.Mode()) // Linux always uses the carrier
}

// fillBondDefaults follows SendBondMaster, and FillDefaults in adapters/network/bond_master_spec.go.
func fillBondDefaults(d *network.BondConfigV1Alpha1) {
	clearZeroOptions(d)
	for _, count := range []**uint32{&d.BondResendIGMP, &d.BondLPInterval, &d.BondPacketsPerSlave} {
		*count = cmp.Or(*count, new(uint32(1)))
	}
	d.BondNumPeerNotif = cmp.Or(d.BondNumPeerNotif, new(uint8(1)))
	switch d.Mode() {
	case nethelpers.BondModeALB, nethelpers.BondModeTLB:
	case nethelpers.BondMode8023AD:
		d.BondTLBDynamicLB, d.BondADActorSysPrio = nil, cmp.Or(d.BondADActorSysPrio, new(uint16(65535)))
	default:
		d.BondTLBDynamicLB, d.BondMissedMax = nil, cmp.Or(d.BondMissedMax, new(uint8(2)))
	}
}
