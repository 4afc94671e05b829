package machineconfig

import "net/netip"

// Addresses returns the static addresses that the config gives to the node, without virtual ones and
// those that are only valid on one link.
func (c Config) Addresses() []netip.Addr {
	var addresses []netip.Addr
	for _, one := range c.of().facts.links.all {
		for _, address := range one.addresses {
			if !address.IsLinkLocalUnicast() && !address.IsUnspecified() {
				addresses = append(addresses, address)
			}
		}
	}
	return addresses
}
