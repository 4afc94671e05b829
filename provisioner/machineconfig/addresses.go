package machineconfig

import (
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// Addresses returns the static addresses that the config gives to the node, without virtual ones and
// those that are only valid on one link.
func (c Config) Addresses() []netip.Addr {
	var addresses []netip.Addr
	for _, one := range c.Of().Facts.Links.All {
		for _, address := range one.addresses {
			if !address.IsLinkLocalUnicast() && !address.IsUnspecified() {
				addresses = append(addresses, address)
			}
		}
	}
	return addresses
}

// AddressUses returns the addresses that the config of a node uses, beside its ip and vip.
func (c Config) AddressUses(n inventory.Node) []inventory.AddressUse {
	links := c.Of().Facts.Links
	ip, _ := netip.ParseAddr(n.IP)
	vip, _ := netip.ParseAddr(n.VIP)
	var uses []inventory.AddressUse
	add := func(use inventory.AddressUse, addresses []netip.Addr, except netip.Addr) {
		for _, use.Address = range addresses {
			if use.Address != except && !use.Address.IsLinkLocalUnicast() && !use.Address.IsUnspecified() {
				uses = append(uses, use)
			}
		}
	}
	for _, one := range links.All {
		use := inventory.AddressUse{Kind: inventory.AddressConfig, Cluster: n.Cluster, Node: n.Name}
		if one.Inner || one.Name == "lo" { // several nodes may have an anycast address
			use = inventory.AddressUse{Kind: inventory.AddressShared, What: "a virtual link in " + n.Cluster}
		}
		add(use, one.addresses, ip)
		add(inventory.AddressUse{Kind: inventory.AddressShared, What: "a gateway"}, one.gateways, netip.Addr{})
	}
	add(inventory.AddressUse{Kind: inventory.AddressConfigVIP, Cluster: n.Cluster}, links.vips, vip)
	return append(uses, inventory.EndpointUse(n.Cluster, c.Endpoint()))
}

// AddressUses returns the addresses in the configs of some nodes of the last Check, and the names of the nodes whose
// configs were not read completely.
func (r *Reviewer) AddressUses(nodes []inventory.Node) (uses []inventory.AddressUse, incomplete []string) {
	for _, n := range nodes {
		m := r.known[n.ID()].member
		if uses = append(uses, m.addresses...); m.incomplete {
			incomplete = append(incomplete, n.Name)
		}
	}
	return uses, incomplete
}

// addressConflicts leaves out the conflicts that the inventory has by itself, which Load reports.
func (r *Reviewer) addressConflicts(nodes []inventory.Node) inventory.Findings {
	reported := map[inventory.Finding]bool{}
	for _, f := range inventory.UsedAddresses(nodes).Conflicts(nodes...) {
		reported[f] = true
	}
	uses, _ := r.AddressUses(nodes)
	return slices.DeleteFunc(inventory.UsedAddresses(nodes, uses...).Conflicts(nodes...), func(f inventory.Finding) bool { return reported[f] })
}
