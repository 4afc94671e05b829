package install

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// noteSource stores the address from DHCP of a node that is not confirmed yet. Otherwise a
// controller that continues would not know where the node is.
func (n *node) noteSource(r *store.Node) {
	if source := n.trace.observed().source; n.IP == "" && !r.SeenInMaintenance && source.IsValid() {
		r.Address = source.String()
	}
}

// host returns where the Talos API of the node is asked. This is its static address, or else the
// address of its latest request. A node in maintenance may not have its static address yet.
func (n *node) host() string {
	if former := n.formerHost(); former != "" && n.State() == lifecycle.Maintenance {
		return former
	}
	if n.IP != "" {
		return n.IP
	}
	if source := n.trace.observed().source; source.IsValid() {
		return source.String()
	}
	return n.snapshot().Address
}

// hosts returns where the Talos API of an installed node may be. Without a static address, it may
// be at its latest lease, where it was confirmed, or at an address of its config. Talos identifies itself
// to DHCP differently than iPXE, and may get another address (siderolabs/talos#11661, #10909).
func (n *node) hosts() []string {
	if n.IP != "" {
		return append([]string{n.IP}, listRivalAddresses(n.Node, n.config)...)
	}
	var hosts []string
	if source := n.trace.observed().source; source.IsValid() {
		hosts = append(hosts, source.String())
	}
	known := []string{n.snapshot().Address}
	for _, address := range n.config.Addresses() {
		known = append(known, address.String())
	}
	for _, host := range known {
		if host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// rememberAddress notes where the node answered, and in which version.
func (n *node) rememberAddress(host, version string) {
	n.amend(func(r *store.Node) { r.Address, r.TalosVersion = host, version })
}
