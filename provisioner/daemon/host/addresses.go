package host

import (
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// owners names the owner of each address in the inventory. No other machine may get these addresses.
func owners(nodes []inventory.Node) map[netip.Addr]string { return OwnersWith(nodes, nil) }

// OwnersWith is owners with the addresses of other sources. It leaves out API endpoints, because one may be the lease of a
// control plane or a load balancer, which must be able to renew it.
func OwnersWith(nodes []inventory.Node, others []inventory.AddressUse) map[netip.Addr]string {
	used, owners := inventory.UsedAddresses(nodes, others...), map[netip.Addr]string{}
	for _, address := range used.Addresses() {
		uses := slices.DeleteFunc(used.Uses(address), func(u inventory.AddressUse) bool { return u.Kind == inventory.AddressEndpoint })
		if len(uses) > 0 {
			owners[address] = uses[0].String()
		}
	}
	return owners
}

// Taken lists the addresses that have an owner.
func Taken(nodes []inventory.Node) []netip.Addr {
	return slices.SortedFunc(maps.Keys(owners(nodes)), netip.Addr.Compare)
}

// reservedCard returns the MAC in interface, or else the first of the node's MACs, or "".
func reservedCard(n inventory.Node) string {
	if w, _ := n.Network(); w.Card.MAC() != "" || len(n.MACs) == 0 {
		return w.Card.MAC()
	}
	return n.MACs[0]
}

// Reservations reserves the address of each node for one of its cards, so that it boots at the
// address that it will have. Its other ports get addresses from the range, because several ports may be
// up at the same time. If two nodes claim a MAC or an address, neither gets a reservation.
func Reservations(subnets []dhcp.Subnet, nodes []inventory.Node, log *slog.Logger) map[string]netip.Addr {
	macs, addresses := map[string]int{}, map[netip.Addr]int{}
	type claim struct {
		node inventory.Node
		mac  string
		ip   netip.Addr
	}
	var claims []claim
	for _, n := range nodes {
		ip, err := netip.ParseAddr(n.IP)
		served := slices.ContainsFunc(subnets, func(s dhcp.Subnet) bool { return s.CIDR.Contains(ip) })
		if err != nil || !served {
			continue
		}
		hardware, err := net.ParseMAC(reservedCard(n))
		if err != nil {
			continue
		}
		claims = append(claims, claim{n, hardware.String(), ip})
		macs[hardware.String()]++
		addresses[ip]++
	}
	reserved := make(map[string]netip.Addr, len(claims))
	for _, c := range claims {
		if macs[c.mac] > 1 || addresses[c.ip] > 1 {
			log.Warn("DHCP: no address is reserved, because another node has the same MAC or address", "node", c.node.ID(), "mac", c.mac, "ip", c.ip)
			continue
		}
		reserved[c.mac] = c.ip
	}
	return reserved
}
