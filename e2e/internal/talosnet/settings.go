// Package talosnet works out the network of a Talos node: which links, addresses and routes its
// command line and machine config give it, and where a switch then lets it be reached.
//
// It judges the product's command lines and configs, so it shares no code with the product. It
// follows the controllers in internal/app/machined/pkg/controllers/network of siderolabs/talos,
// whose files the comments name. Bridges, tunnels, META and routing tables are not emulated.
package talosnet

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Card is a physical network interface.
type Card struct {
	// Name is the name that udev gives it, such as eno1.
	Name    string
	MAC     net.HardwareAddr
	Carrier bool
}

// Link is a card, a bond or a VLAN with its settings.
type Link struct {
	Card
	// Kind is "bond", "vlan", or empty for a card.
	Kind     string
	Up, DHCP bool
	MTU      uint32
	// Master is the bond of a member, and Mode is the mode of a bond.
	Master *Link
	Mode   nethelpers.BondMode
	// Parent and VLAN are set for a VLAN.
	Parent *Link
	VLAN   uint16
	// Addresses has those of the command line before those of the config.
	Addresses []netip.Prefix
	Routes    []Route
	// VIP is the address that the control planes share on this link.
	VIP netip.Addr

	alias      string
	altNames   []string
	configured bool // it gets no DHCP by default
	inCmdline  bool
}

// Route is a route of a link. Without a Gateway, the destination is on the link itself.
type Route struct {
	Destination netip.Prefix
	Gateway     netip.Addr
	Metric      uint32
}

// Settings is the network of a node.
type Settings struct {
	// Links has the cards in their order, then bonds and VLANs.
	Links []*Link
	// Ignored is the reason why Talos ignores the network arguments of its command line, or nil.
	Ignored error

	cmdlineDNS, configDNS []netip.Addr
}

// Configure returns the network that this version of Talos sets up. The config is nil in
// maintenance mode. As in Talos, the settings of a link that does not exist have no effect.
func Configure(version string, cards []Card, cmdline string, cfg config.Config) (*Settings, error) {
	contract, err := config.ParseContractFromVersion(version)
	if err != nil {
		return nil, fmt.Errorf("configure the network of Talos %s: %w", version, err)
	}
	args := arguments(strings.Fields(cmdline))
	s := &Settings{}
	for i, card := range cards {
		link := &Link{Card: card}
		if slices.Contains(args, "net.ifnames=0") {
			link.Name = fmt.Sprintf("eth%d", i)
		}
		if contract.Greater(config.TalosVersion1_8) { // older controllers do not look at alternative names
			link.altNames = []string{card.macName()}
		}
		s.Links = append(s.Links, link)
	}
	s.logical("bond0", network.LinkKindBond) // the kernel's bonding driver creates it
	if cfg != nil {
		if err := s.applyAliases(cfg); err != nil {
			return nil, err
		}
	}
	s.Ignored = s.applyCmdline(args)
	for _, link := range s.Links {
		link.inCmdline = link.configured
	}
	if cfg != nil {
		s.applyConfig(cfg)
	}
	for _, link := range s.Links { // link_config.go and operator_config.go
		if link.Kind == "" && !link.configured && (cfg == nil || cfg.RunDefaultDHCPOperators()) {
			link.Up, link.DHCP = true, true
		}
	}
	return s, nil
}

func (c Card) macName() string { return fmt.Sprintf("enx%x", []byte(c.MAC)) }

// find returns the link with this name, alias or alternative name, or nil.
func (s *Settings) find(name string) *Link {
	for _, link := range s.Links {
		if name != "" && (link.Name == name || link.alias == name || slices.Contains(link.altNames, name)) {
			return link
		}
	}
	return nil
}

// up brings a link up. For one that does not exist, it returns a link that the node does not have.
func (s *Settings) up(name string) *Link {
	link := cmp.Or(s.find(name), &Link{})
	link.Up, link.configured = true, true
	return link
}

// logical creates a link, unless it exists or Linux refuses its name.
func (s *Settings) logical(name, kind string) {
	const longestName = 15
	if name != "" && len(name) <= longestName && s.find(name) == nil {
		s.Links = append(s.Links, &Link{Card: Card{Name: name}, Kind: kind})
	}
}

func (s *Settings) bond(name string, mode nethelpers.BondMode, members []string) *Link {
	s.logical(name, network.LinkKindBond)
	bond := s.up(name)
	bond.Mode = mode
	for _, name := range members {
		if member := s.up(name); member.Kind == "" && bond.Kind == network.LinkKindBond {
			member.Master = bond
		}
	}
	return bond
}

func (s *Settings) vlan(name, parentName string, id uint16) *Link {
	parent := s.find(parentName)
	// Linux refuses a second link for the same VLAN of a parent.
	taken := slices.ContainsFunc(s.Links, func(l *Link) bool { return l.Parent == parent && l.VLAN == id })
	if parent == nil || taken || s.find(name) != nil {
		return s.up(name)
	}
	s.logical(name, network.LinkKindVLAN)
	link := s.up(name)
	link.Parent, link.VLAN = parent, id
	return link
}

// assign adds an address, which command line and config may both have.
func (l *Link) assign(address netip.Prefix) {
	if !slices.Contains(l.Addresses, address) {
		l.Addresses = append(l.Addresses, address)
	}
}

// route adds a route. One without a destination is the default route.
func (l *Link) route(destination netip.Prefix, gateway netip.Addr, metric uint32) {
	if !destination.IsValid() {
		destination = netip.PrefixFrom(cmp.Or(gateway, netip.IPv4Unspecified()), 0).Masked()
	}
	l.Routes = append(l.Routes, Route{destination, gateway, cmp.Or(metric, network.DefaultRouteMetric)})
}

// Nameservers returns the DNS servers of a node whose lease names these. The highest
// network.ConfigLayer that has any wins.
func (s *Settings) Nameservers(leased []netip.Addr) []netip.Addr {
	for _, layer := range [][]netip.Addr{s.configDNS, leased, s.cmdlineDNS} {
		if len(layer) > 0 {
			return layer
		}
	}
	return []netip.Addr{netip.MustParseAddr(constants.DefaultPrimaryResolver), netip.MustParseAddr(constants.DefaultSecondaryResolver)}
}

// Cards returns the cards that carry the frames of a link.
func (s *Settings) Cards(link *Link) []*Link {
	switch {
	case link.Parent != nil:
		return s.Cards(link.Parent)
	case link.Kind == "":
		return []*Link{link}
	}
	return slices.DeleteFunc(slices.Clone(s.Links), func(l *Link) bool { return l.Master != link })
}
