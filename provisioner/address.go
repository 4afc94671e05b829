package provisioner

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/store"
)

// noteSource stores the address from DHCP of a node that is not confirmed yet. Otherwise a
// controller that continues would not know where the node is.
func (n *node) noteSource(r *store.Node) {
	if n.IP == "" && !r.SeenInMaintenance && n.seen.source.IsValid() {
		r.Address = n.seen.source.String()
	}
}

// host returns where the Talos API of the node is asked. This is its static address, or else the
// address of its latest request. A node in maintenance may not have its static address yet.
func (n *node) host() string {
	if former := n.formerHost(); former != "" && n.State() == Maintenance {
		return former
	}
	if n.IP != "" {
		return n.IP
	}
	if source := n.observed().source; source.IsValid() {
		return source.String()
	}
	return n.snapshot().Address
}

// lastHost returns where the Talos API of a node is asked that may not be part of a run. Without a static
// address, this is the last one that is known, or "".
func (c *Controller) lastHost(n inventory.Node) string {
	if n.IP != "" {
		return n.IP
	}
	if working := c.lookup(n.ID()); working != nil {
		return working.host()
	}
	if c.opts.Store != nil {
		if record, found, err := c.opts.Store.Node(n.Cluster, n.Name); err == nil && found && record.Address != "" {
			return record.Address
		}
	}
	return leasedTo(c.leases(), n.MACs)
}

// hosts returns where the Talos API of an installed node may be. Without a static address, there
// are two places: its latest lease, and the address where it was confirmed. Talos identifies itself
// to DHCP differently than iPXE, and may get another address (siderolabs/talos#11661, #10909).
func (n *node) hosts() []string {
	if n.IP != "" {
		return []string{n.IP}
	}
	var hosts []string
	if source := n.observed().source; source.IsValid() {
		hosts = append(hosts, source.String())
	}
	if known := n.snapshot().Address; known != "" && !slices.Contains(hosts, known) {
		hosts = append(hosts, known)
	}
	return hosts
}

// rememberAddress notes where the node answered, and in which version.
func (n *node) rememberAddress(host, version string) {
	n.amend(func(r *store.Node) { r.Address, r.TalosVersion = host, version })
}
