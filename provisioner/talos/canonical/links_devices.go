package canonical

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// selectorName begins the name that stands for the links of a deviceSelector, where they are not known.
const selectorName = "deviceSelector#"

// addDevices converts machine.network.interfaces.
func (s *linkSet) addDevices(devices []*v1alpha1.Device) {
	var expanded []*v1alpha1.Device
	for i, d := range devices {
		// What an entry that stays does to another one for the same link depends on their order, so both stay.
		if slices.ContainsFunc(devices, func(other *v1alpha1.Device) bool {
			return (other == d || d.DeviceInterface != "" && other.DeviceInterface == d.DeviceInterface) && !convertDevice(other).complete
		}) {
			s.left = append(s.left, d)
		} else {
			expanded = append(expanded, s.expand(d, fmt.Sprint(selectorName, i+1))...)
		}
	}
	slices.SortStableFunc(expanded, func(a, b *v1alpha1.Device) int { return cmp.Compare(a.DeviceInterface+"/", b.DeviceInterface+"/") })
	for _, device := range expanded {
		for _, d := range convertDevice(device).documents {
			s.addConverted(d)
		}
	}
}

func (s *linkSet) addConverted(d namedDocument) {
	switch d.(type) {
	case config.NetworkVirtualIPConfig: // Talos 1.9 puts none on an alternative name
		if alias := partsOf(d).name; s.names.aliased[*alias] == (aliasedLink{}) {
			s.merge(d)
			return
		}
	case config.NetworkVLANConfig: // it starts afresh
		for _, earlier := range s.documents {
			if common := partsOf(earlier).common; common != nil && earlier.Name() == d.Name() {
				common.LinkMTU = 0
			}
		}
	}
	s.add(d)
}

// expand returns an entry for each link that a device selects, with names in place of selectors.
func (s *linkSet) expand(d *v1alpha1.Device, name string) (all []*v1alpha1.Device) {
	linksOf := func(selector *v1alpha1.NetworkDeviceSelector, name, except string) []string {
		if found := slices.DeleteFunc(s.names.selected(selector), func(link string) bool { return link == except }); len(found) > 0 {
			return found
		}
		s.selectors[name] = selector
		return []string{name}
	}
	if d.DeviceSelector != nil {
		for _, link := range linksOf(d.DeviceSelector, name, "") {
			one := d.DeepCopy()
			one.DeviceInterface = link
			all = append(all, one)
		}
		return all
	}
	if d = d.DeepCopy(); d.DeviceBond != nil && len(d.DeviceBond.BondDeviceSelectors) > 0 {
		d.DeviceBond.BondInterfaces = nil
		for i := range d.DeviceBond.BondDeviceSelectors {
			members := linksOf(&d.DeviceBond.BondDeviceSelectors[i], fmt.Sprintf("%s/%d", name, i+1), d.DeviceInterface)
			d.DeviceBond.BondInterfaces = append(d.DeviceBond.BondInterfaces, members...)
		}
	}
	return []*v1alpha1.Device{d}
}

// conversion has the documents for one entry of machine.network.interfaces.
type conversion struct {
	documents []namedDocument
	complete  bool // they say all that the entry says
}

func (c *conversion) require(condition bool) { c.complete = c.complete && condition }

// addressed is what a device and a VLAN have in common.
type addressed interface {
	Addresses() []string
	Routes() []config.Route
	DHCP() bool
	DHCPOptions() config.DHCPOptions
	VIPConfig() config.VIPConfig
}

func convertDevice(d *v1alpha1.Device) conversion {
	c, name := conversion{complete: true}, d.DeviceInterface
	c.require(!d.Ignore() && d.DeviceBridgePort == nil)
	c.addLink(c.linkOf(d), uint32(d.DeviceMTU), d) //nolint:gosec // as Talos converts it
	for _, v := range d.DeviceVlans {
		vlan := network.NewVLANConfigV1Alpha1(nethelpers.VLANLinkName(name, v.VlanID))
		if strings.HasPrefix(name, selectorName) {
			vlan.MetaName = fmt.Sprintf("%s.%d", name, v.VlanID)
		}
		vlan.VLANIDConfig, vlan.ParentLinkConfig = v.VlanID, name
		c.require(!slices.ContainsFunc(v.Addresses(), func(a string) bool { return !strings.Contains(a, "/") })) // Talos skips it on a VLAN
		c.addLink(vlan, v.VlanMTU, v)
	}
	return c
}

// linkOf returns the document for the kind of link that a device is.
func (c *conversion) linkOf(d *v1alpha1.Device) namedDocument {
	var kinds []namedDocument
	if d.DeviceBond != nil {
		c.require(d.DeviceSelector == nil)
		kinds = append(kinds, c.bond(d.DeviceInterface, d.DeviceBond))
	}
	if b := d.DeviceBridge; b != nil {
		bridge := network.NewBridgeConfigV1Alpha1(d.DeviceInterface)
		bridge.BridgeLinks = slices.Clone(b.BridgedInterfaces)
		bridge.BridgeSTP.BridgeSTPEnabled, bridge.BridgeVLAN.BridgeVLANFiltering = new(b.STP().Enabled()), new(b.VLAN().FilteringEnabled())
		kinds = append(kinds, bridge)
	}
	if d.DeviceWireguardConfig != nil {
		kinds = append(kinds, c.wireguard(d.DeviceInterface, d.DeviceWireguardConfig))
	}
	if d.Dummy() {
		kinds = append(kinds, network.NewDummyLinkConfigV1Alpha1(d.DeviceInterface))
	}
	if c.require(len(kinds) < 2); len(kinds) == 0 {
		return network.NewLinkConfigV1Alpha1(d.DeviceInterface)
	}
	return kinds[0]
}

// addLink adds a link with its addresses and routes, and the documents for its DHCP clients and its virtual IP.
func (c *conversion) addLink(link namedDocument, mtu uint32, from addressed) {
	common := partsOf(link).common
	common.LinkMTU = mtu
	for _, text := range from.Addresses() {
		prefix, err := netip.ParsePrefix(text)
		if address, errPlain := netip.ParseAddr(text); errPlain == nil {
			prefix, err = address.Prefix(address.BitLen())
		}
		c.require(err == nil)
		common.LinkAddresses = append(common.LinkAddresses, network.AddressConfig{AddressAddress: prefix})
	}
	for _, r := range from.Routes() {
		route := network.RouteConfig{RouteMetric: r.Metric(), RouteMTU: r.MTU()}
		c.require(errors.Join(
			route.RouteDestination.UnmarshalText([]byte(r.Network())), route.RouteGateway.UnmarshalText([]byte(r.Gateway())), route.RouteSource.UnmarshalText([]byte(r.Source())),
		) == nil)
		common.LinkRoutes = append(common.LinkRoutes, route)
	}
	c.documents = append(c.documents, link)
	if from.DHCP() {
		c.addDHCP(link.Name(), from.DHCPOptions())
	}
	if v := from.VIPConfig(); v != nil {
		c.require(v.EquinixMetal() == nil && v.HCloud() == nil)
		vip := network.NewLayer2VIPConfigV1Alpha1(v.IP())
		vip.LinkName = link.Name()
		c.documents = append(c.documents, vip)
	}
}

// addDHCP adds clients without an identifier, whereas a document sends the MAC by default. A server may give those another lease.
func (c *conversion) addDHCP(link string, options config.DHCPOptions) {
	if options.IPv4() {
		d := network.NewDHCPv4ConfigV1Alpha1(link)
		d.ConfigRouteMetric, d.ConfigClientIdentifier = options.RouteMetric(), new(nethelpers.ClientIdentifierNone)
		c.documents = append(c.documents, d)
	}
	if options.IPv6() {
		d := network.NewDHCPv6ConfigV1Alpha1(link)
		d.ConfigRouteMetric, d.ConfigClientIdentifier = options.RouteMetric(), new(nethelpers.ClientIdentifierNone)
		if options.DUIDv6() != "" {
			duid, err := hex.DecodeString(options.DUIDv6())
			c.require(err == nil)
			d.ConfigClientIdentifier, d.ConfigDUIDRaw = new(nethelpers.ClientIdentifierDUID), duid
		}
		c.documents = append(c.documents, d)
	}
}

// bond follows SetBondMasterLegacy.
func (c *conversion) bond(name string, b *v1alpha1.Bond) namedDocument {
	c.require(b.BondPrimary == "" && len(b.BondARPIPTarget) == 0 && b.BondADActorSystem == "")
	d := network.NewBondConfigV1Alpha1(name)
	d.BondLinks = slices.Clone(b.BondInterfaces)
	d.BondMode = named(c, nethelpers.BondModeByName, b.Mode())
	d.BondXmitHashPolicy = named(c, nethelpers.BondXmitHashPolicyByName, b.HashPolicy())
	d.BondLACPRate = named(c, nethelpers.LACPRateByName, b.LACPRate())
	d.BondARPValidate = named(c, nethelpers.ARPValidateByName, b.ARPValidate())
	d.BondARPAllTargets = named(c, nethelpers.ARPAllTargetsByName, b.ARPAllTargets())
	d.BondPrimaryReselect = named(c, nethelpers.PrimaryReselectByName, b.PrimaryReselect())
	d.BondFailOverMAC = named(c, nethelpers.FailOverMACByName, b.FailOverMac())
	d.BondADSelect = named(c, nethelpers.ADSelectByName, b.ADSelect())
	d.BondMIIMon, d.BondUpDelay, d.BondDownDelay, d.BondARPInterval = new(b.MIIMon()), new(b.UpDelay()), new(b.DownDelay()), new(b.ARPInterval())
	d.BondResendIGMP, d.BondMinLinks, d.BondLPInterval, d.BondPacketsPerSlave = new(b.ResendIGMP()), new(b.MinLinks()), new(b.LPInterval()), new(b.PacketsPerSlave())
	d.BondNumPeerNotif, d.BondTLBDynamicLB, d.BondAllSlavesActive = new(b.NumPeerNotif()), new(b.TLBDynamicLB()), new(b.AllSlavesActive())
	d.BondADActorSysPrio, d.BondADUserPortKey, d.BondPeerNotifyDelay = new(b.ADActorSysPrio()), new(b.ADUserPortKey()), new(b.PeerNotifyDelay())
	return d
}

// named returns the value of an enumeration.
func named[T any](c *conversion, byName func(string) (T, error), name string) *T {
	value, err := byName(name)
	c.require(err == nil)
	return &value
}

func (c *conversion) wireguard(name string, w *v1alpha1.DeviceWireguardConfig) namedDocument {
	d := network.NewWireguardConfigV1Alpha1(name)
	d.WireguardPrivateKey, d.WireguardListenPort, d.WireguardFirewallMark = w.PrivateKey(), w.ListenPort(), w.FirewallMark()
	for _, p := range w.WireguardPeers {
		peer := network.WireguardPeer{WireguardPublicKey: p.PublicKey(), WireguardPersistentKeepaliveInterval: p.PersistentKeepaliveInterval()}
		c.require(peer.WireguardEndpoint.UnmarshalText([]byte(p.Endpoint())) == nil) // the document takes no hostname
		for _, text := range p.AllowedIPs() {
			prefix, err := netip.ParsePrefix(text)
			c.require(err == nil)
			peer.WireguardAllowedIPs = append(peer.WireguardAllowedIPs, meta.Prefix{Prefix: prefix})
		}
		d.WireguardPeers = append(d.WireguardPeers, peer)
	}
	return d
}
