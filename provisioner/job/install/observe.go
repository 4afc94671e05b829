package install

import (
	"net/netip"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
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
		c.director.observeSystem(l) // an installed system renews its lease, which is no boot
		return
	}
	if n := c.env.active.byMAC(l.MAC); n != nil && n.armed() {
		c.env.active.noteAddress(l.IP, n)
		if stage != stageDHCP || l.Type != dhcp.TypeOffer { // the firmware may not take it
			n.trace.noteStage(stage, l.IP)
		}
	}
}

// observeSystem notes the address of the system that runs on a node. Its Talos API is asked there.
func (d *director) observeSystem(l dhcp.Lease) {
	if n := d.env.active.byMAC(l.MAC); n != nil && n.State().Rank() >= lifecycle.Booting.Rank() {
		d.env.active.noteAddress(l.IP, n)
		n.trace.noteStage(stageNone, l.IP)
	}
}

// KnowsMAC reports whether a MAC belongs to any node, in the inventory or in a report of a BMC.
func (c *Controller) KnowsMAC(mac string) bool {
	return c.env.fleet.Match(identity.Facts{MACs: []string{mac}}).Outcome != identity.Nobody
}

// ReplacesNIC reports whether mac belongs to an armed node, and former to no other node. The preflight has found
// no other Talos at the address of an armed node, and Talos takes that address with or without a lease.
func (c *Controller) ReplacesNIC(mac, former string) bool {
	n := c.env.active.byMAC(mac)
	if n == nil || !n.armed() {
		return false
	}
	return !c.KnowsMAC(former) || c.env.active.byMAC(former) == n
}

// ObserveTFTP notes that a node has downloaded an iPXE binary, or could not.
func (c *Controller) ObserveTFTP(t tftp.Transfer) {
	if t.Diagnosis != "" {
		c.director.observeSilentTFTP(t)
	}
	if t.Outcome == tftp.Done {
		c.director.observe(t.Client.Addr(), stageBinary)
	}
}

// observe notes a request that does not name its node. The node is the one that used this address
// last.
func (d *director) observe(source netip.Addr, stage bootStage) {
	if n := d.env.active.bySource(source); n != nil && n.armed() {
		n.trace.noteStage(stage, netip.Addr{})
	}
}
