package fleet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/e2e/internal/talosnet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// Card is a network card of a machine, with the switch port at the other end of its cable.
type Card struct {
	// Name is the name that udev gives it, such as eno1. With net.ifnames=0, the cards are called
	// eth0, eth1 and so on.
	Name    string
	NoCable bool
	// Native is the VLAN of untagged frames, and Tagged are the port's other VLANs. VLAN 0 is the
	// provisioning network. Any other is the /24 beside it that has the VLAN's number (modulo 256)
	// as its third byte, with a router at .1 and without DHCP.
	Native uint16
	Tagged []uint16
	// LACP makes the port a member of the machine's link aggregation. It then forwards only for an
	// 802.3ad bond, or with Fallback also as long as no member hears LACP.
	LACP, Fallback bool
	// DHCP means that another server leases Talos an address in the native VLAN.
	DHCP bool
}

// SetCards gives the machine these cards in PCI order, and a MAC for each in Hardware.MACs. It is
// for Config.Adjust. By default each MAC is a card with a cable, called eth0, eth1 and so on.
func (m *Machine) SetCards(cards ...Card) {
	m.cards = cards
	for i := len(m.Hardware.MACs); i < len(cards); i++ {
		m.Hardware.MACs = append(m.Hardware.MACs, fmt.Sprintf("0c:c4:7a:%02x:%02x:%02x", i, (m.index+1)>>8, (m.index+1)&0xff))
	}
}

func (m *Machine) card(i int) Card {
	if i < len(m.cards) {
		return m.cards[i]
	}
	return Card{Name: fmt.Sprintf("eth%d", i)}
}

// ports returns the cards as the firmware sees them. It neither tags frames nor speaks LACP.
func (m *Machine) ports() []firmware.Port {
	ports := make([]firmware.Port, max(1, len(m.cards)))
	for i := range ports {
		ports[i].MAC = m.Hardware.MACs[i]
		switch card := m.card(i); {
		case card.NoCable:
			ports[i].Link = firmware.NoCable
		case card.Native != 0, card.LACP && !card.Fallback:
			ports[i].Link = firmware.NoDHCP
		}
	}
	return ports
}

// lease is the address that DHCP gave to a card.
type lease struct {
	card    int
	address netip.Addr
}

// keepLease remembers the lease of the firmware. Talos gets the same, because it depends on the MAC.
func (m *Machine) keepLease(outcome firmware.Outcome) {
	if outcome.Leased.IsValid() {
		m.lease = lease{max(0, slices.Index(m.Hardware.MACs, outcome.MAC)), outcome.Leased}
	}
}

// connect implements talosnode.Config.Connect.
func (m *Machine) connect(_ context.Context, version, cmdline string, cfg config.Config) (talosnode.Network, error) {
	f := m.fleet
	site := talosnet.Site{Gateways: map[uint16]netip.Prefix{}, Nameservers: f.config.Nameservers}
	macs := m.talosHardware().MACs
	cards := make([]talosnet.Card, 0, len(macs))
	for i, text := range macs {
		mac, err := net.ParseMAC(text)
		if err != nil {
			return talosnode.Network{}, fmt.Errorf("read a MAC of %s: %w", m.Name, err)
		}
		card := m.card(i)
		port := talosnet.Port{Native: card.Native, Tagged: card.Tagged, LACP: card.LACP, Fallback: card.Fallback}
		if i == m.lease.card {
			port.Lease = orDefault(m.lease.address, m.IP) // a machine that was installed elsewhere has a reservation
		}
		if i == m.lease.card && m.troubles.hasOtherLease.Load() {
			port.Lease = m.OtherLease()
		}
		if card.DHCP {
			port.Lease = f.address(int(card.Native)<<8 + 10 + m.index%240)
		}
		cards = append(cards, talosnet.Card{Name: card.Name, MAC: mac, Carrier: !card.NoCable})
		site.Ports = append(site.Ports, port)
		for _, vlan := range append([]uint16{card.Native}, card.Tagged...) {
			site.Gateways[vlan] = f.Gateway(vlan)
		}
	}
	settings, err := talosnet.Configure(version, cards, cmdline, cfg)
	if err != nil {
		return talosnode.Network{}, err
	}
	connection := site.Connect(settings)
	controller := f.address(controllerOffset)
	network := talosnode.Network{
		Address: connection.Address(controller), Client: controller, PullError: connection.Pull(),
		Links: settings.Statuses(), CmdlineLinks: settings.CmdlineSpecs(), Addresses: connection.Addresses, Shared: connection.Shared,
		Routes: connection.DefaultRoutes(), LinkSpecs: settings.Specs(),
	}
	if f.config.Rack == nil {
		network.Routed = connection.Routed(settings)
	}
	if static := connection.Static(controller); len(static) > 1 && cfg != nil && f.config.Rack == nil && m.Disk.State().Configured() {
		network.Address, network.Others = static[0], static[1:]
	}
	m.moveTo(network.Address)
	return network, nil
}

// Gateway returns the router's address in a VLAN, with the length of the prefix.
func (f *Fleet) Gateway(vlan uint16) netip.Prefix {
	if vlan == 0 {
		return netip.PrefixFrom(f.address(relayOffset), f.config.Network.Bits())
	}
	return netip.PrefixFrom(f.address(int(vlan)<<8+relayOffset), 24)
}
