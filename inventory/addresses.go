package inventory

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// AddressKind says for what an address is used.
type AddressKind int

// The kinds, the most specific first.
const (
	AddressIP        AddressKind = iota // a node's ip
	AddressConfig                       // another address in a node's machine config
	AddressInstalled                    // where the state knows an installed machine
	AddressBMC                          // a node's BMC
	AddressVIP                          // a cluster's vip
	AddressConfigVIP                    // another VIP in a cluster's machine configs
	AddressEndpoint                     // a cluster's Kubernetes API
	AddressShared                       // anything else, such as a gateway or a DNS server, which a node may be too
)

// AddressUse is one use of an IP address.
type AddressUse struct {
	Address netip.Addr
	Kind    AddressKind
	Cluster string
	// Node is empty for the address of a cluster, and for a shared one.
	Node string
	// What describes a shared address, such as "a gateway".
	What string
}

// String names the owner of the address.
func (u AddressUse) String() string {
	node := u.Cluster + "/" + u.Node
	switch u.Kind {
	case AddressIP:
		return node
	case AddressConfig:
		return "the machine config of " + node
	case AddressInstalled:
		return "the machine that was installed as " + node
	case AddressBMC:
		return "the BMC of " + node
	case AddressVIP, AddressConfigVIP:
		return "the VIP of " + u.Cluster
	case AddressEndpoint:
		return "the Kubernetes API endpoint of " + u.Cluster
	case AddressShared:
	}
	return u.What
}

// EndpointUse returns the use of the address in the URL of a cluster's Kubernetes API. A set ignores that of a hostname.
func EndpointUse(cluster, endpoint string) AddressUse {
	use := AddressUse{Kind: AddressEndpoint, Cluster: cluster}
	if u, err := url.Parse(endpoint); err == nil {
		use.Address = parseAddress(u.Hostname())
	}
	return use
}

// parseAddress returns the zero value for a text that is not an address.
func parseAddress(text string) netip.Addr {
	if text == "" {
		return netip.Addr{}
	}
	address, _ := netip.ParseAddr(text)
	return address.Unmap()
}

func (n Node) addressUses() []AddressUse {
	bmc, _, _ := strings.Cut(n.BMC.Key(), " ")
	return []AddressUse{
		{Address: parseAddress(n.IP), Kind: AddressIP, Cluster: n.Cluster, Node: n.Name},
		{Address: parseAddress(bmc), Kind: AddressBMC, Cluster: n.Cluster, Node: n.Name},
		{Address: parseAddress(n.VIP), Kind: AddressVIP, Cluster: n.Cluster},
		EndpointUse(n.Cluster, n.ClusterEndpoint),
		{Address: parseAddress(n.Gateway), Kind: AddressShared, What: "a gateway"},
		{Address: parseAddress(n.DNS0), Kind: AddressShared, What: "a DNS server"},
		{Address: parseAddress(n.DNS1), Kind: AddressShared, What: "a DNS server"},
		{Address: parseAddress(n.NTP), Kind: AddressShared, What: "an NTP server"},
	}
}

// AddressSet is the set of used addresses. Allocation, validation and the DHCP server all ask it.
type AddressSet struct {
	// uses are in the order in which they were added.
	uses map[netip.Addr]map[AddressKind][]AddressUse
	// ofNode has the addresses of each node's machine config, by its ID.
	ofNode map[string][]AddressUse
	// origins has the place of each vip.
	origins map[AddressUse]Origin
}

// UsedAddresses returns the addresses of an inventory, with those of other sources: machine configs, the state and the settings.
func UsedAddresses(nodes []Node, others ...AddressUse) AddressSet {
	s := AddressSet{uses: map[netip.Addr]map[AddressKind][]AddressUse{}, ofNode: map[string][]AddressUse{}, origins: map[AddressUse]Origin{}}
	seen := map[AddressUse]bool{}
	add := func(u AddressUse) bool {
		if u.Address = u.Address.Unmap(); !u.Address.IsValid() || seen[u] {
			return false
		}
		if seen[u] = true; s.uses[u.Address] == nil {
			s.uses[u.Address] = map[AddressKind][]AddressUse{}
		}
		s.uses[u.Address][u.Kind] = append(s.uses[u.Address][u.Kind], u)
		if u.Kind == AddressConfig {
			s.ofNode[u.Cluster+"/"+u.Node] = append(s.ofNode[u.Cluster+"/"+u.Node], u)
		}
		return true
	}
	for _, n := range nodes {
		for _, u := range n.addressUses() {
			if add(u) && u.Kind == AddressVIP {
				s.origins[u] = n.Origin("vip")
			}
		}
	}
	for _, u := range others {
		add(u)
	}
	return s
}

// Addresses returns the used addresses in ascending order.
func (s AddressSet) Addresses() []netip.Addr {
	return slices.SortedFunc(maps.Keys(s.uses), netip.Addr.Compare)
}

// Uses returns the uses of an address, the most specific first. A free address has none.
func (s AddressSet) Uses(address netip.Addr) []AddressUse {
	all := slices.Concat(slices.Collect(maps.Values(s.uses[address.Unmap()]))...)
	slices.SortStableFunc(all, func(a, b AddressUse) int { return cmp.Compare(a.Kind, b.Kind) })
	return all
}
