// Package network is the model of a node's network. The kernel command line, the generated machine
// config and the validation are all made from it, so that a node is installed with the network that
// it booted with.
//
// What Talos accepts was read in internal/app/machined/pkg/controllers/network/cmdline.go and
// link_config.go.
package network

import (
	"cmp"
	"net"
	"net/netip"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// Network is how a node reaches its network. The address is on the VLAN if there is one. Below that
// is the bond or, without a bond, the card.
type Network struct {
	// Card is empty if there is a bond, and while the card that boots is not known.
	Card Card
	Bond *Bond
	VLAN uint16 // 0 means untagged
	MTU  uint32 // 0 means the card's default

	Hostname string
	// Address is not valid for a node that uses DHCP.
	Address netip.Prefix
	// Netmask is the length of Address as the inventory spells it.
	Netmask string
	Gateway netip.Addr
	VIP     netip.Addr
	DNS     [2]netip.Addr
	NTP     string // an address or a name
}

// Card is a network card, given by its name or its MAC.
type Card string

// MAC returns the MAC in lower case and with colons, or "" for a card that is given by its name.
func (c Card) MAC() string {
	mac, err := net.ParseMAC(string(c))
	if err != nil || len(c) != len("00:00:00:00:00:00") {
		return ""
	}
	return mac.String()
}

// Name returns a name by which Talos finds the card. Talos gives every card an alternative name
// that is made from its MAC (hack/udevd/99-default.link).
func (c Card) Name() string {
	if mac := c.MAC(); mac != "" {
		return "enx" + strings.ReplaceAll(mac, ":", "")
	}
	return string(c)
}

// unknownCard stands for the card that will boot, in what is shown or checked before the boot.
const unknownCard = "BOOTIF"

// NeedsBootCard reports whether the address goes to the card that boots, which is not known yet.
func (n Network) NeedsBootCard() bool { return n.Address.IsValid() && n.Bond == nil && n.Card == "" }

// Cards returns the names of the cards that carry the address.
func (n Network) Cards() []string {
	if n.Bond == nil {
		return []string{n.Parent()}
	}
	names := make([]string, 0, len(n.Bond.Members))
	for _, member := range n.Bond.Members {
		names = append(names, member.Name())
	}
	return names
}

// Parent returns the name of the bond or the card.
func (n Network) Parent() string {
	if n.Bond != nil {
		return n.Bond.Name
	}
	return cmp.Or(n.Card.Name(), unknownCard)
}

// Link returns the name of the link that has the address. Talos shortens the name of a VLAN whose
// parent has more than ten characters, whatever vlan= calls it.
func (n Network) Link() string {
	if n.VLAN == 0 {
		return n.Parent()
	}
	return nethelpers.VLANLinkName(n.Parent(), n.VLAN)
}

// GatewayNeedsRoute reports whether the gateway lies outside of the node's network, as it does with
// a netmask of 32. Linux then refuses the default route unless a route to the gateway exists. Talos
// adds that for ip=, but not for a machine config.
func (n Network) GatewayNeedsRoute() bool {
	linkLocal := n.Gateway.Is6() && n.Gateway.IsLinkLocalUnicast()
	return n.Gateway.IsValid() && !linkLocal && !n.Address.Contains(n.Gateway)
}

// Args returns the kernel arguments ip=, bond= and vlan=. Only bond= has a place for the MTU, so a
// single card gets its MTU with the machine config.
func (n Network) Args() []string {
	if !n.Address.IsValid() {
		return nil
	}
	device := n.Link()
	if device == unknownCard {
		device = ""
	}
	args := []string{"ip=" + strings.Join([]string{
		field(n.Address.Addr()), "", field(n.Gateway), bracket(n.Netmask), n.Hostname, device, "", field(n.DNS[0]), field(n.DNS[1]), bracket(n.NTP),
	}, ":")}
	if n.Bond != nil && !n.Bond.fromArg {
		args = append(args, n.bondArg())
	}
	if n.VLAN != 0 {
		args = append(args, "vlan="+device+":"+n.Parent())
	}
	return args
}

func field(address netip.Addr) string {
	if !address.IsValid() {
		return ""
	}
	return bracket(address.String())
}

// bracket puts an IPv6 address into brackets, because colons separate the fields of ip=.
func bracket(text string) string {
	if address, err := netip.ParseAddr(text); err == nil && address.Is6() {
		return "[" + text + "]"
	}
	return text
}
