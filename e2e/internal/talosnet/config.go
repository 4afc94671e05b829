package talosnet

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/proto"
)

// applyAliases names the cards that a LinkAliasConfig selects (link_alias_config.go).
func (s *Settings) applyAliases(cfg config.Config) error {
	for _, alias := range cfg.NetworkLinkAliasConfigs() {
		var matched []*Link
		for _, link := range s.Links {
			var spec networkpb.LinkStatusSpec
			if err := proto.ResourceSpecToProto(s.status(link), &spec); err != nil {
				return fmt.Errorf("describe the link %s: %w", link.Name, err)
			}
			matches, err := alias.LinkSelector().EvalBool(celenv.LinkLocator(), map[string]any{"link": &spec})
			if err != nil {
				return fmt.Errorf("evaluate the selector of the alias %s: %w", alias.Name(), err)
			}
			if matches && link.Kind == "" {
				matched = append(matched, link)
			}
		}
		if len(matched) > 1 && !alias.IsPatternAlias() {
			continue
		}
		slices.SortFunc(matched, func(a, b *Link) int { return bytes.Compare(a.MAC, b.MAC) })
		for i, link := range slices.DeleteFunc(matched, func(l *Link) bool { return l.alias != "" }) {
			link.alias = strings.Replace(alias.Name(), "%d", strconv.Itoa(i), 1)
		}
	}
	return nil
}

// applyConfig adds the settings of a machine config to those of the command line, which stay
// (link_config.go, address_config.go and route_config.go).
func (s *Settings) applyConfig(cfg config.Config) {
	if cfg.Machine() != nil {
		for _, device := range cfg.Machine().Network().Devices() {
			names := []string{device.Interface()}
			if device.Selector() != nil {
				names = s.selected(device.Selector())
			}
			for _, name := range names {
				s.applyDevice(name, device)
			}
		}
	}
	s.applyDocuments(cfg.NetworkCommonLinkConfigs())
	for _, dhcp := range cfg.NetworkDHCPv4Configs() {
		s.up(dhcp.Name()).DHCP = true
	}
	for _, vip := range cfg.NetworkVirtualIPConfigs() {
		if link := s.find(vip.Link()); link != nil {
			link.VIP = vip.VIP()
		}
	}
	if resolver := cfg.NetworkResolverConfig(); resolver != nil {
		for _, server := range resolver.Resolvers() {
			s.configDNS = append(s.configDNS, server.Addr)
		}
	}
}

// selected returns the names of the links that a deviceSelector matches (device_config.go).
func (s *Settings) selected(selector config.NetworkDeviceSelector) []string {
	var names []string
	for _, link := range s.Links {
		spec := s.status(link).TypedSpec()
		matches := selector.Physical() == nil || *selector.Physical() == spec.Physical()
		for _, pair := range [][2]string{
			{selector.HardwareAddress(), spec.HardwareAddr.String()},
			{selector.PermanentAddress(), spec.PermanentAddr.String()},
			{selector.PCIID(), spec.PCIID},
			{selector.KernelDriver(), spec.Driver},
			{selector.Bus(), spec.BusPath},
		} {
			fits, _ := path.Match(cmp.Or(pair[0], "*"), pair[1]) // a malformed pattern matches nothing
			matches = matches && fits
		}
		if matches {
			names = append(names, link.Name)
		}
	}
	return names
}

// applyDevice applies an entry of machine.network.interfaces.
func (s *Settings) applyDevice(name string, device config.Device) {
	if device.Ignore() {
		s.up(name).Up = false
		return
	}
	if bond := device.Bond(); bond != nil {
		members := slices.Clone(bond.Interfaces())
		for _, selector := range bond.Selectors() {
			members = append(members, s.selected(selector)...)
		}
		mode, _ := nethelpers.BondModeByName(bond.Mode()) // it was checked when the config was accepted
		s.bond(name, mode, members)
	}
	s.up(name).apply(device, uint32(device.MTU()))
	for _, vlan := range device.Vlans() {
		s.vlan(nethelpers.VLANLinkName(name, vlan.ID()), name, vlan.ID()).apply(vlan, vlan.MTU())
	}
}

// addressing is what an entry of machine.network.interfaces has in common with its VLANs.
type addressing interface {
	Addresses() []string
	Routes() []config.Route
	DHCP() bool
	VIPConfig() config.VIPConfig
}

func (l *Link) apply(from addressing, mtu uint32) {
	l.MTU, l.DHCP = cmp.Or(mtu, l.MTU), l.DHCP || from.DHCP()
	for _, text := range from.Addresses() {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			l.assign(prefix)
		} else if address, err := netip.ParseAddr(text); err == nil {
			l.assign(netip.PrefixFrom(address, address.BitLen()))
		}
	}
	// The values below were checked when the config was accepted, so they are valid or empty.
	for _, route := range from.Routes() {
		destination, _ := netip.ParsePrefix(route.Network())
		gateway, _ := netip.ParseAddr(route.Gateway())
		l.route(destination, gateway, route.Metric())
	}
	if vip := from.VIPConfig(); vip != nil {
		l.VIP, _ = netip.ParseAddr(vip.IP())
	}
}

// applyDocuments applies the link documents of Talos 1.12 and later, which may come in any order.
func (s *Settings) applyDocuments(documents []config.NetworkCommonLinkConfig) {
	for _, document := range documents {
		if bond, ok := document.(config.NetworkBondConfig); ok {
			s.bond(bond.Name(), bond.Mode(), bond.Links())
		}
	}
	for _, document := range documents {
		if vlan, ok := document.(config.NetworkVLANConfig); ok {
			s.vlan(vlan.Name(), vlan.ParentLink(), vlan.VLANID())
		}
		link := s.up(document.Name())
		link.Up, link.MTU = document.Up().ValueOr(true), document.MTU().ValueOr(link.MTU)
		for _, address := range document.Addresses() {
			link.assign(address.Address())
		}
		for _, route := range document.Routes() {
			link.route(route.Destination().ValueOrZero(), route.Gateway().ValueOrZero(), route.Metric().ValueOrZero())
		}
	}
}
