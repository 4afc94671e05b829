package install

import (
	"net/netip"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/tftp"
)

// ObserveLease notes that DHCP gave an address to a machine.
func (c *Controller) ObserveLease(l dhcp.Lease) {
	stage := stageDHCP
	switch l.Class {
	case dhcp.ClassIPXE:
		stage = stageBinary
	case dhcp.ClassPXE, dhcp.ClassHTTP:
	default:
		c.observeSystem(l) // an installed system renews its lease, which is no boot
		return
	}
	if n := c.byMAC(l.MAC); n != nil && n.armed() {
		c.noteAddress(l.IP, n)
		if stage != stageDHCP || l.Type != dhcp.TypeOffer { // the firmware may not take it
			n.noteStage(stage, l.IP)
		}
	}
}

// observeSystem notes the address of the system that runs on a node. Its Talos API is asked there.
func (c *Controller) observeSystem(l dhcp.Lease) {
	if n := c.byMAC(l.MAC); n != nil && n.State().Rank() >= Booting.Rank() {
		c.noteAddress(l.IP, n)
		n.noteStage(stageNone, l.IP)
	}
}

// byMAC returns the node of a run that a MAC identifies. It is nil if no run works on it.
func (c *Controller) byMAC(mac string) *node {
	verdict := c.fleet.Match(identity.Facts{MACs: []string{mac}})
	if verdict.Outcome != identity.Match {
		return nil
	}
	return c.lookup(verdict.Name)
}

// KnowsMAC reports whether a MAC belongs to any node, in the inventory or in a report of a BMC.
func (c *Controller) KnowsMAC(mac string) bool {
	return c.fleet.Match(identity.Facts{MACs: []string{mac}}).Outcome != identity.Nobody
}

// ReplacesNIC reports whether mac belongs to an armed node, and former to no other node. The preflight has found
// no other Talos at the address of an armed node, and Talos takes that address with or without a lease.
func (c *Controller) ReplacesNIC(mac, former string) bool {
	n := c.byMAC(mac)
	if n == nil || !n.armed() {
		return false
	}
	return !c.KnowsMAC(former) || c.byMAC(former) == n
}

// ObserveTFTP notes that a node has downloaded an iPXE binary, or could not.
func (c *Controller) ObserveTFTP(t tftp.Transfer) {
	if t.Diagnosis != "" {
		c.observeSilentTFTP(t)
	}
	if t.Outcome == tftp.Done {
		c.observe(t.Client.Addr(), stageBinary)
	}
}

// observe notes a request that does not name its node. The node is the one that used this address
// last.
func (c *Controller) observe(source netip.Addr, stage bootStage) {
	if n := c.bySource(source); n != nil && n.armed() {
		n.noteStage(stage, netip.Addr{})
	}
}
