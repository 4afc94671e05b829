package layout

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// Site has the addresses that are in use beside those of the inventory.
type Site struct {
	Subnets []dhcp.Subnet
	// Used has those of this host, the settings, the machine configs and the state.
	Used []inventory.AddressUse
}

// Pool is a range of addresses for nodes, and their network.
type Pool struct {
	dhcp.Range
	Network netip.Prefix
}

// String returns the pool as the key addresses has it.
func (p Pool) String() string { return fmt.Sprintf("%s-%s/%d", p.First, p.Last, p.Network.Bits()) }

func contains(r dhcp.Range, a netip.Addr) bool {
	return a.IsValid() && r.First.Compare(a) <= 0 && a.Compare(r.Last) <= 0
}

// address returns the zero value for a text that is not an address.
func address(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a
}

// Netmask returns the mask of a network as the inventory writes it.
func Netmask(network netip.Prefix) string {
	if network.Addr().Is4() {
		return net.IP(net.CIDRMask(network.Bits(), 32)).String()
	}
	return strconv.Itoa(network.Bits())
}

// networkAround returns the network of an address, or an invalid one if either value is missing.
func networkAround(ip, netmask string) netip.Prefix {
	if mask := address(netmask); mask.IsValid() {
		bits, _ := net.IPMask(mask.AsSlice()).Size()
		netmask = strconv.Itoa(bits)
	}
	network, _ := netip.ParsePrefix(ip + "/" + netmask)
	return network.Masked()
}

// networks returns the networks that are known, the most likely one for new nodes first.
func (l *Layout) networks(site Site) []netip.Prefix {
	known := make([]netip.Prefix, 0, 2*len(l.Nodes)+len(site.Subnets))
	for _, n := range l.Nodes {
		known = append(known, networkAround(n.IP, n.Netmask), networkAround(n.Gateway, n.Netmask))
	}
	for _, s := range site.Subnets {
		known = append(known, s.CIDR.Masked())
	}
	return slices.DeleteFunc(known, func(p netip.Prefix) bool { return !p.IsValid() })
}

// ParsePool reads FIRST-LAST or FIRST-LAST/BITS. Only a network that is not known yet needs BITS.
func (l *Layout) ParsePool(text string, site Site) (Pool, error) {
	var p Pool
	span, bits, hasBits := strings.Cut(text, "/")
	if err := p.UnmarshalText([]byte(span)); err != nil {
		return p, err
	}
	known := l.networks(site)
	switch i := slices.IndexFunc(known, func(k netip.Prefix) bool { return k.Contains(p.First) }); {
	case hasBits:
		p.Network = networkAround(p.First.String(), bits)
	case i >= 0:
		p.Network = known[i]
	default:
		return p, fmt.Errorf("the network of %s is unknown: add its prefix length, as in %s/24", p.First, span)
	}
	if !p.Network.Contains(p.Last) || p.Last.Less(p.First) {
		return p, fmt.Errorf("%s is not a range within one network: use the form 10.40.0.11-10.40.0.60/24", text)
	}
	for _, s := range site.Subnets {
		if contains(rangeOf(s), p.First) || contains(p.Range, s.First) {
			return p, fmt.Errorf("%s-%s is the DHCP range: choose addresses outside it", s.First, s.Last)
		}
	}
	return p, nil
}

// used returns the addresses of the site and the inventory, with the values that the cluster is going to have.
func (l *Layout) used(site Site) inventory.AddressSet {
	nodes := slices.Clone(l.tree.Nodes)
	for _, n := range l.Nodes {
		nodes = append(nodes, n.Node)
	}
	return inventory.UsedAddresses(nodes, site.Used...)
}

// free returns an address of a pool for each of some nodes, as long as there are unused ones. If all control planes are
// among them, the first may be that of the cluster's endpoint, which then means the first control plane.
func (l *Layout) free(p Pool, site Site, nodes []*Node) []netip.Addr {
	used, planes := l.used(site), l.Where((*Node).IsControlPlane)
	mayBeEndpoint := len(planes) > 0 && !slices.ContainsFunc(planes, func(n *Node) bool { return !slices.Contains(nodes, n) })
	var found []netip.Addr
	// The first address of a network is its own, and the last that of its broadcasts.
	for a := p.First; contains(p.Range, a) && p.Network.Contains(a.Next()) && len(found) < len(nodes); a = a.Next() {
		taken := slices.ContainsFunc(used.Uses(a), func(u inventory.AddressUse) bool {
			return !mayBeEndpoint || len(found) > 0 || u.Kind != inventory.AddressEndpoint || u.Cluster != l.Name
		})
		if !taken && a != p.Network.Addr() && !site.leases(a) {
			found = append(found, a)
		}
	}
	return found
}

func (s Site) leases(a netip.Addr) bool {
	return slices.ContainsFunc(s.Subnets, func(n dhcp.Subnet) bool { return contains(rangeOf(n), a) })
}

// LacksAddress reports whether the node is to be installed and has no address.
func (n *Node) LacksAddress() bool { return n.IsPending() && n.IP == "" }

// LikelyPool returns a range for the nodes without an address and for later ones, or "". It leaves the first ten
// addresses of the network to routers and the like.
func (l *Layout) LikelyPool(site Site) string {
	known, lacking := l.networks(site), l.Where((*Node).LacksAddress)
	if len(known) == 0 || len(lacking) == 0 {
		return ""
	}
	p := Pool{Range: dhcp.Range{First: known[0].Addr(), Last: address("255.255.255.255")}, Network: known[0]}
	for range 11 {
		p.First = p.First.Next()
	}
	free := l.free(p, site, lacking)
	if len(free) < len(lacking) {
		return ""
	}
	return fmt.Sprintf("%s-%s", free[0], l.leaveRoom(free[len(free)-1], p.Network, site))
}

// spareAddresses is the room that a proposed range has for nodes that are discovered later.
const spareAddresses = 50

// leaveRoom returns the end of the spare addresses after last. They stop at the first one in use, because the
// addresses of something else may begin there.
func (l *Layout) leaveRoom(last netip.Addr, network netip.Prefix, site Site) netip.Addr {
	used := l.used(site)
	for range spareAddresses {
		next := last.Next()
		isBroadcast := !network.Contains(next.Next())
		if isBroadcast || site.leases(next) || len(used.Uses(next)) > 0 {
			break
		}
		last = next
	}
	return last
}

// RecordedPool returns the range that the inventory has for the cluster, or "".
func (l *Layout) RecordedPool() string {
	for _, n := range slices.Concat(l.Where((*Node).LacksAddress), l.Nodes) {
		if n.Addresses != "" {
			return n.Addresses
		}
	}
	return ""
}

// PoolWithRoom returns the recorded range, if it has an address for each node that lacks one.
func (l *Layout) PoolWithRoom(site Site) (p Pool, found bool) {
	p, err := l.ParsePool(l.RecordedPool(), site)
	lacking := l.Where((*Node).LacksAddress)
	return p, err == nil && len(l.free(p, site, lacking)) == len(lacking)
}

// Assign records the pool, and gives one of its addresses to each node that is to be installed and has none of
// them.
func (l *Layout) Assign(p Pool, site Site) error {
	l.recordPool(p)
	err := l.assign(p, site, l.Where(func(n *Node) bool { return n.IsPending() && (!contains(p.Range, address(n.IP)) || n.IP == n.VIP) }))
	for _, n := range l.Where((*Node).IsPending) {
		n.enter(p.Network)
	}
	return err
}

// AssignLacking is Assign for a recorded pool. It moves no node that has an address.
func (l *Layout) AssignLacking(p Pool, site Site) error {
	return l.assign(p, site, l.Where((*Node).LacksAddress))
}

func (l *Layout) recordPool(p Pool) {
	for _, n := range l.Nodes {
		n.Addresses = p.String()
	}
}

// assign gives control planes the first addresses.
func (l *Layout) assign(p Pool, site Site, nodes []*Node) error {
	isWorker := func(n *Node) bool { return !n.IsControlPlane() }
	nodes = slices.Concat(slices.DeleteFunc(slices.Clone(nodes), isWorker), slices.DeleteFunc(slices.Clone(nodes), (*Node).IsControlPlane))
	free := l.free(p, site, nodes)
	if len(free) < len(nodes) {
		return fmt.Errorf("%s-%s has %d free addresses, and %d nodes need one: pass a larger range with --addresses", p.First, p.Last, len(free), len(nodes))
	}
	for i, n := range nodes {
		n.IP = free[i].String()
		n.enter(p.Network)
	}
	return nil
}

func (n *Node) enter(network netip.Prefix) {
	if networkAround(n.IP, n.Netmask) != network {
		n.Netmask = Netmask(network)
	}
}

// NeedsGateway reports whether the gateway that the nodes have is in another network than the pool.
func (l *Layout) NeedsGateway(p Pool) bool {
	return p.Network.IsValid() && slices.ContainsFunc(l.Nodes, func(n *Node) bool {
		return n.IsPending() && n.Gateway != "" && !p.Network.Contains(address(n.Gateway))
	})
}

// CheckShared returns an error if an address cannot be the gateway or the virtual IP of the pool. The
// pool may be zero.
func (p Pool) CheckShared(text string) error {
	switch a := address(text); {
	case !a.IsValid():
		return fmt.Errorf("%q is not an IP address", text)
	case p.Network.IsValid() && !p.Network.Contains(a):
		return fmt.Errorf("%s is not in the nodes' network %s", a, p.Network)
	}
	return nil
}

// SetVIP gives the cluster a virtual IP. "" removes it.
func (l *Layout) SetVIP(text string, p Pool, site Site) error {
	if text != "" {
		if err := p.CheckShared(text); err != nil {
			return err
		}
		if site.leases(address(text)) {
			return fmt.Errorf("%s is in the DHCP range: choose a free address", text)
		}
		if uses := slices.DeleteFunc(l.used(site).Uses(address(text)), l.yieldsToVIP); len(uses) > 0 && !slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.before.VIP == text }) {
			return fmt.Errorf("%s is the address of %s: choose a free one", text, uses[0])
		}
	}
	for _, n := range l.Nodes {
		n.VIP = text
	}
	return nil
}

// yieldsToVIP reports whether the cluster's VIP may have the address of a use. Assign moves a node that is not installed.
func (l *Layout) yieldsToVIP(u inventory.AddressUse) bool {
	moves := u.Kind == inventory.AddressIP && slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.Name == u.Node && n.IsPending() })
	return u.Cluster == l.Name && (moves || u.Node == "")
}

// CheckVIP returns an error if a new control plane could not have the virtual IP, which may stem from
// earlier answers. No node would find the Kubernetes API there.
func (l *Layout) CheckVIP() error {
	for _, n := range l.Where((*Node).IsControlPlane) {
		network := networkAround(n.IP, n.Netmask)
		if n.IsPending() && n.VIP != "" && network.IsValid() && !network.IsSingleIP() && !network.Contains(address(n.VIP)) {
			return fmt.Errorf("the VIP %s is not in the network %s of %s: pass --vip with a free address there, or with none", n.VIP, network, n.Name)
		}
	}
	return nil
}

func rangeOf(s dhcp.Subnet) dhcp.Range { return dhcp.Range{First: s.First, Last: s.Last} }
