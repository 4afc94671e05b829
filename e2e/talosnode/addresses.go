package talosnode

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// chooseAddresses decides which of the peer's addresses etcd and the kubelet use (Talos: controllers/etcd/spec.go
// and controllers/k8s/nodeip.go). The caller holds the cluster's lock.
func (p *peer) chooseAddresses() {
	p.addresses = nil
	if main, err := netip.ParseAddr(p.address); err == nil {
		p.addresses = append([]netip.Addr{main}, p.network.Others...)
	}
	for _, r := range p.network.Addresses {
		if address := r.TypedSpec().Address.Addr(); !slices.Contains(p.addresses, address) {
			p.addresses = append(p.addresses, address)
		}
	}
	p.etcdAddress = p.addressIn(p.etcdAdvertises)
	p.nodeIP = p.addressIn(nil)
	if node := p.config.K8sNodeConfig(); node != nil && node.NodeIP() != nil {
		p.nodeIP = cmp.Or(p.addressIn(node.NodeIP().ValidSubnets()), p.address)
	}
}

// addressIn returns the peer's first address in the subnets, or "". Without subnets, any address counts.
func (p *peer) addressIn(subnets []string) string {
	candidates := p.network.Routed
	if len(candidates) == 0 {
		candidates = p.addresses
	}
	if len(subnets) == 0 && len(p.network.Routed) == 0 {
		return p.address
	}
	if found := filterAddresses(candidates, subnets); len(found) > 0 {
		return found[0].String()
	}
	return ""
}

// filterAddresses follows FilterIPs of github.com/siderolabs/net. Talos moves the exclusions to the end, and
// starts from all addresses if there are only exclusions (controllers/etcd/config.go).
func filterAddresses(addresses []netip.Addr, subnets []string) (found []netip.Addr) {
	var included, excluded []netip.Prefix
	for _, text := range subnets {
		text, excludes := strings.CutPrefix(text, "!")
		subnet, _ := netip.ParsePrefix(text) // validation has left only subnets and addresses
		if address, err := netip.ParseAddr(text); err == nil {
			subnet = netip.PrefixFrom(address, address.BitLen())
		}
		if excludes {
			excluded = append(excluded, subnet)
		} else {
			included = append(included, subnet)
		}
	}
	if included == nil {
		included = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	}
	for _, subnet := range included {
		for _, address := range addresses {
			if subnet.Contains(address) && !slices.ContainsFunc(excluded, func(p netip.Prefix) bool { return p.Contains(address) }) {
				found = append(found, address)
			}
		}
	}
	return found
}

// etcdListensAtAPIServer reports whether a member listens at the address of its API server, which is that of its Node.
// Without discovery, Talos looks for etcd nowhere else (GetEndpoints in internal/pkg/etcd/endpoints.go). The caller holds the lock.
func (c *cluster) etcdListensAtAPIServer() bool {
	return slices.ContainsFunc(c.members(), func(p *peer) bool {
		address, err := netip.ParseAddr(p.nodeIP)
		return err != nil || filterAddresses([]netip.Addr{address}, p.etcdListens) != nil
	})
}
