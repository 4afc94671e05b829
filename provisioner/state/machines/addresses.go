package machines

import (
	"net/netip"

	"github.com/talos-provision/provision/inventory"
)

// AddressUses returns the addresses of the installed machines, which keep them on their disks while they are off or have
// no file. A machine has the name of the node in a whole inventory that it is, or may be (I11).
func (k *Known) AddressUses(nodes []inventory.Node) []inventory.AddressUse {
	listed := make(map[string]inventory.Node, len(nodes))
	for _, f := range k.FindAll(nodes) {
		for _, m := range f.all() {
			if _, taken := listed[m.ID]; !taken || m.ID == f.ID {
				listed[m.ID] = f.node
			}
		}
	}
	var uses []inventory.AddressUse
	for _, m := range k.all {
		// IP follows the inventory, so it only counts for a machine that has never answered.
		address, err := netip.ParseAddr(m.Address)
		if err != nil {
			address, err = netip.ParseAddr(m.IP)
		}
		if m.ConfiguredBy == "" || err != nil {
			continue
		}
		use := inventory.AddressUse{Address: address, Kind: inventory.AddressInstalled, Cluster: m.Cluster, Node: m.Node}
		if n, found := listed[m.ID]; found {
			use.Cluster, use.Node = n.Cluster, n.Name
		}
		uses = append(uses, use)
	}
	return uses
}
