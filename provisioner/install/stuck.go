package install

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// stuck says what was and was not heard of the node, and which cause this points to.
func (n *node) stuck() (Cause, string) {
	cause, reason := n.lastSeen()
	switch p := n.silence.progress; {
	case p.SelfTest():
		reason = fmt.Sprintf("its BMC reports POST (%s), and %s", p.State, reason)
	case p.Power == bmc.Off:
		reason += "; its BMC reports that it is off"
	case p.State != "":
		reason += "; its BMC reports " + p.State
	}
	return cause, reason + n.tftpClause()
}

// lastSeen says how far the node came by its own requests.
func (n *node) lastSeen() (Cause, string) {
	if n.lastObstacle != "" {
		return CauseWrongMachine, fmt.Sprintf("at %s %s", n.host(), n.lastObstacle)
	}
	seen := n.observed()
	stage := seen.stage
	switch {
	case seen.refused != "" && stages[stage].rank < stages[stageScript].rank:
		return CauseIdentity, "a machine that requested its install script was sent to its own disk: " + seen.refused
	case bootKind(n.Node) == bmc.BootMedia:
		return CauseMedium, "its Talos API never responded after it was started from virtual media"
	case n.SecureBoot && signedStuck[stage] != "":
		return signedStuck[stage], "last progress: " + stages[stage].message
	case stage == stageNone && seen.noAddress != "":
		return CauseNoAddress, seen.noAddress
	case stage == stageNone:
		return stages[stage].stuck, n.notHeard()
	}
	return stages[stage].stuck, "last progress: " + stages[stage].message
}

// notHeard describes a node that has sent no request. What came from other machines shows whether to
// look at this host or at the node.
func (n *node) notHeard() string {
	d := &n.c.dhcp
	text := "no request was received from " + n.knownMACs()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.served {
		return text + " by TFTP or HTTP, and DHCP is left to another server"
	}
	text += " on " + d.interfaces
	switch {
	case n.silence.progress.SelfTest():
		return text
	case d.lease.After(n.silence.since):
		return text + "; requests from other MACs were received and answered"
	case d.packet.After(n.silence.since):
		return text + "; DHCP requests arrived, but no machine accepted an offer"
	}
	return text + "; no other machine sent a request either"
}

// knownMACs lists the MACs from the inventory and from the BMC.
func (n *node) knownMACs() string {
	macs := slices.Concat(n.MACs, n.snapshot().Facts.MACs)
	if len(macs) == 0 {
		return "it (its MAC is unknown)"
	}
	for i, mac := range macs {
		macs[i] = identity.NormalizeMAC(mac)
	}
	slices.Sort(macs)
	return strings.Join(slices.Compact(macs), " or ")
}

// bootHint says what to check for a node that is stuck.
func (n *node) bootHint(cause Cause) string {
	hint := hints[cause]
	if n.manual {
		return hint
	}
	if n.silence.progress.SelfTest() {
		hint = fmt.Sprintf("POST may take up to %s, which is %d times its bootTimeout", selfTestTimeouts*n.silence.timeout, selfTestTimeouts)
	}
	return fmt.Sprintf("%s; to see its screen, run `provision console %s --cluster %s`", hint, n.Name, n.Cluster)
}

// dhcpActivity is what the DHCP of this host has heard from all machines.
type dhcpActivity struct {
	mu            sync.Mutex
	served        bool
	interfaces    string
	packet, lease time.Time // the latest ones
}

// ObserveDHCP notes that this host serves DHCP on these interfaces, or on all if none is named. It
// returns the function for dhcp.Options.OnPacket.
func (c *Controller) ObserveDHCP(interfaces ...string) func(dhcp.Packet) {
	d := &c.dhcp
	d.mu.Lock()
	defer d.mu.Unlock()
	d.served, d.interfaces = true, strings.Join(interfaces, " or ")
	if d.interfaces == "" {
		d.interfaces = "any interface of this host"
	}
	return func(dhcp.Packet) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.packet = time.Now()
	}
}

func (d *dhcpActivity) noteLease() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lease = time.Now()
}
