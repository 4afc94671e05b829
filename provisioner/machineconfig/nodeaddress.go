package machineconfig

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	sideronet "github.com/siderolabs/net"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos sorts the addresses of all links that are up, and gives the first to the kubelet and to etcd, wherever the default
// route leads (controllers/network/node_address.go, k8s/nodeip.go and etcd/spec.go).

const kubeletService, etcdService = "the kubelet", "etcd"

// checkNodeAddress only knows static addresses, and assumes that the machine has every NIC.
func (k *checker) checkNodeAddress() {
	ip, _ := netip.ParseAddr(k.node.IP) // the inventory reports an invalid one
	for _, choice := range k.findOtherChoices(ip, k.Addresses()) {
		k.warn(inventory.RuleConfigAddress, choice.remedy(), "%s", choice)
		k.moveLastFinding(func(e Entry) bool { return strings.HasPrefix(e.Node.Value+"/", choice.address.String()+"/") })
	}
}

// otherChoice is an address that Talos prefers to the node's own, although the config does not ask for that.
type otherChoice struct {
	address        netip.Addr
	own            netip.Prefix
	services, keys []string
}

func (o otherChoice) String() string {
	return fmt.Sprintf("gives %s the lowest address %s instead of %s", strings.Join(o.services, " and "), o.address, o.own.Addr())
}

func (o otherChoice) remedy() string {
	return fmt.Sprintf("name the network to use, such as [%s], in %s", o.own.Masked(), strings.Join(o.keys, " and "))
}

// findOtherChoices returns what Talos chooses instead of ip, if the node also has some other addresses.
func (c Config) findOtherChoices(ip netip.Addr, others []netip.Addr) (choices []otherChoice) {
	facts := &c.Of().Facts
	lower := slices.DeleteFunc(slices.Clone(others), func(a netip.Addr) bool {
		return !a.Less(ip) || !a.IsGlobalUnicast() || slices.Contains(facts.Links.vips, a) || facts.Subnets.around(a.String()) != ""
	})
	slices.SortFunc(lower, netip.Addr.Compare)
	for _, filter := range c.listFilters() {
		i := slices.IndexFunc(lower, func(a netip.Addr) bool { return filter.leavesOpen(a, ip) })
		if i < 0 {
			continue
		}
		if len(choices) == 0 || choices[len(choices)-1].address != lower[i] {
			choices = append(choices, otherChoice{address: lower[i], own: facts.Links.prefixOf(ip)})
		}
		last := &choices[len(choices)-1]
		last.services = append(last.services, filter.service)
		last.keys = append(last.keys, filter.String())
	}
	return choices
}

// listFilters returns the filter of each service that the node runs. One that the config does not set has no subnets.
func (c Config) listFilters() (filters []addressFilter) {
	services := []string{kubeletService}
	if c.ControlPlane() {
		services = append(services, etcdService)
	}
	all := slices.Concat(c.Of().Facts.late.filters, addressFilters)
	for _, service := range services {
		if i := slices.IndexFunc(all, func(f addressFilter) bool { return f.service == service && c.HasKind(f.Kind) }); i >= 0 {
			filters = append(filters, all[i])
		}
	}
	return filters
}

// leavesOpen reports whether only their order decides between two addresses.
func (f addressFilter) leavesOpen(a, b netip.Addr) bool {
	switch {
	case f.service == etcdService: // with subnets, it advertises every address in them
		return len(f.subnets) == 0
	case len(f.subnets) == 0: // the kubelet takes one of each family
		return a.Is4() == b.Is4()
	}
	forward, _ := sideronet.FilterIPs([]netip.Addr{a, b}, f.subnets) // Talos reports an invalid subnet
	backward, _ := sideronet.FilterIPs([]netip.Addr{b, a}, f.subnets)
	return len(forward) > 0 && forward[0] != backward[0]
}

// prefixOf returns an address with the length of its network, as far as the config has that.
func (l *links) prefixOf(ip netip.Addr) netip.Prefix {
	if i := slices.IndexFunc(l.onLink, func(p netip.Prefix) bool { return p.Addr() == ip }); i >= 0 {
		return l.onLink[i]
	}
	return netip.PrefixFrom(ip, ip.BitLen())
}

// warnOfAddresses says where the kubelet and etcd would not get the intended address on a machine with these links.
func (c Config) warnOfAddresses(ip netip.Addr, present []talos.Link) (warnings []string) {
	l := &c.Of().Facts.Links
	addresses := append(c.findKeptLeases(ip, present), ip)
	for _, one := range l.All {
		if l.explainCutOff([]Link{one}, present) == "" {
			addresses = append(addresses, one.addresses...)
		}
	}
	for _, choice := range c.findOtherChoices(ip, addresses) {
		warnings = append(warnings, fmt.Sprintf("its machine config %s: %s", choice, choice.remedy()))
	}
	for _, filter := range c.listFilters() {
		if filter.excludes(addresses) && !filter.excludes(slices.Concat(addresses, c.Addresses())) {
			warnings = append(warnings, fmt.Sprintf("%s will not start while no NIC can carry its address in %s", filter.service, filter.Place))
		}
	}
	return warnings
}

// findKeptLeases returns the present addresses of the NICs on which the config goes on using DHCP.
func (c Config) findKeptLeases(ip netip.Addr, present []talos.Link) (leases []netip.Addr) {
	l := &c.Of().Facts.Links
	hasIP := func(p talos.Link) bool { return slices.Contains(p.Addresses, ip) }
	if len(l.With(ip)) == 0 && !slices.ContainsFunc(present, hasIP) {
		return nil // a reservation of ip will replace one of them
	}
	for _, p := range present {
		byDefault := c.runsDefaultDHCP() && !l.anyMeans(slices.Concat(l.Below(l.All), l.ignored), p)
		explicit := slices.ContainsFunc(l.All, func(one Link) bool { return one.dhcp && !one.Virtual && l.matcher(one.LinkRef)(p) })
		usesDHCP := byDefault || explicit
		if p.Physical && p.Carrier && usesDHCP {
			leases = append(leases, p.Addresses...)
		}
	}
	return leases
}

// runsDefaultDHCP follows RunDefaultDHCPOperators of Talos.
func (c Config) runsDefaultDHCP() bool {
	return !c.Of().Facts.Links.documented && !c.HasKind("DHCPv4Config") && !c.HasKind("DHCPv6Config")
}

// UsesDHCP reports whether a config leaves the node's address to DHCP, by a setting or by default.
func (c Config) UsesDHCP(n inventory.Node) bool {
	l := &c.Of().Facts.Links
	ip, _ := netip.ParseAddr(n.IP) // no link has the zero address
	return len(l.With(ip)) == 0 && (l.Leases > 0 || !l.documented && !(&checker{Config: c, node: n}).imageHas("ip="))
}
