package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// stuck says what was and was not heard of the node, and which cause this points to.
func (nb *networkBoot) stuck() (api.Cause, string) {
	cause, reason := nb.lastSeen()
	switch r := nb.silence.reading; {
	case r.IsBeforeBoot():
		reason = r.Describe() + "; " + reason
	case r.IsOff():
		reason = appendClause(reason+"; its BMC reports that it is off", r.Describe())
	default:
		reason = appendClause(reason, r.Describe())
	}
	return cause, reason + nb.tftpClause()
}

// lastSeen says how far the node came by its own requests.
func (nb *networkBoot) lastSeen() (api.Cause, string) {
	n := nb.node

	seen := n.trace.observed()
	stage := seen.stage
	gotNoAddress := stage == stageNone && seen.noAddress != ""
	if nb.obstacle != "" && !gotNoAddress { // without an address, the firmware goes on to the old installation
		return api.CauseWrongMachine, fmt.Sprintf("at %s %s", n.host(), nb.obstacle)
	}
	last, heard := nb.findLastPacket()
	switch {
	case seen.refused != "" && stages[stage].rank < stages[stageScript].rank:
		return api.CauseIdentity, "a machine that requested its install script was sent to its own disk: " + seen.refused
	case bootKind(n.Node) == bmc.BootMedia:
		return api.CauseMedium, "its Talos API never responded after it was started from virtual media"
	case n.SecureBoot && signedStuck[stage] != "":
		return signedStuck[stage], "last progress: " + stages[stage].message
	case gotNoAddress:
		return api.CauseNoAddress, seen.noAddress
	case stage == stageNone && heard:
		return api.CauseNoScript, last.String()
	case stage == stageNone:
		return stages[stage].stuck, nb.notHeard()
	case stages[stage].stuck == api.CauseImageNotFinished && seen.told.Bytes < seen.told.Total:
		return api.CauseImageNotFinished, fmt.Sprintf("last progress: %s, and at least %d%% of %s was sent", stages[stage].message, 100*seen.told.Bytes/seen.told.Total, seen.told.File)
	case heard && (stages[stage].stuck == api.CauseNoScript || last.Class == dhcp.ClassPlain):
		return stages[stage].stuck, "last progress: " + stages[stage].message + "; " + last.String()
	}
	return stages[stage].stuck, "last progress: " + stages[stage].message
}

// notHeard describes a node that has sent no request. What came from other machines shows whether to
// look at this host or at the node.
func (nb *networkBoot) notHeard() string {
	n := nb.node

	text := "no request was received from " + cmp.Or(strings.Join(nb.knownMACs(), " or "), "it (its MAC is unknown)")
	interfaces := n.env.dhcp.listensOn()
	if interfaces == "" {
		return text + " by TFTP or HTTP, and DHCP is left to another server"
	}
	text += " on " + interfaces
	if nb.silence.reading.IsBeforeBoot() {
		return text
	}
	if other, heard := n.env.dhcp.findLatest(n.snapshot().LastPowerOn); heard {
		return text + "; requests from other MACs arrived, and " + other.String()
	}
	return text + "; no other machine sent a request either"
}

// findLastPacket returns the node's latest DHCP packet since it was powered on.
func (nb *networkBoot) findLastPacket() (dhcpPacket, bool) {
	return nb.node.env.dhcp.findLatestOf(nb.knownMACs(), nb.node.snapshot().LastPowerOn)
}

// knownMACs lists the MACs from the inventory and from the BMC.
func (nb *networkBoot) knownMACs() []string {
	macs := slices.Concat(nb.node.MACs, nb.node.snapshot().Facts.MACs)
	for i, mac := range macs {
		macs[i] = identity.NormalizeMAC(mac)
	}
	slices.Sort(macs)
	return slices.Compact(macs)
}

const (
	otherServerHint = "look for its MAC in the log of your DHCP server, which must name this host and the boot file; check that its port is in that network, " +
		"that its BIOS has network boot enabled, and that this host's firewall allows TFTP (UDP port 69) and HTTP"
	ipxeHint = "iPXE was downloaded, and never requested its script: it may have crashed or found no link, or Secure Boot has refused it; " +
		"update the NIC's firmware, or put another build of iPXE into ipxeDir; if its screen shows a connection error, check that the firewall allows HTTP"
	firmwareHint = `if the console shows "Direct firmware load" or no link, the image lacks the driver or firmware of its NIC: ` +
		"add that extension, such as siderolabs/bnx2-bnx2x, to its schematic"
)

// bootHint says what to check for a node that is stuck.
func (nb *networkBoot) bootHint(cause api.Cause) string {
	n := nb.node

	hint := api.CauseHints[cause]
	_, othersHeard := n.env.dhcp.findLatest(n.snapshot().LastPowerOn)
	last, heard := nb.findLastPacket()
	switch {
	case cause == api.CauseNoDHCP && n.env.dhcp.listensOn() == "":
		hint = otherServerHint
	case cause == api.CauseNoDHCP && othersHeard:
		hint = api.BootPortHint
	case cause == api.CauseNoScript && n.trace.observed().stage == stageBinary && last.Class != dhcp.ClassIPXE:
		hint = ipxeHint
	case cause == api.CauseNoScript && heard && n.trace.observed().tftp == "":
		hint = cmp.Or(last.advise(n.trace.observed().stage), hint)
	case nb.isExplainedByHalt(cause):
		hint = "its kernel argument " + commandline.HaltName + " makes Talos halt if its disk has an installation, which only --reinstall wipes; otherwise " + hint
	case cause == api.CauseKernelNeverCameUp && (!heard || last.Class != dhcp.ClassPlain):
		hint += "; " + firmwareHint + " (" + wording.ManualURL("upgrades.md#add-a-system-extension") + ")"
	}
	if n.manual {
		return hint
	}
	if r := nb.silence.reading; r.IsBeforeBoot() && !heard {
		if !isPlainPOST(r) {
			return adviseOnFirmware(n, r)
		}
		hint = fmt.Sprintf("POST may take up to %s, which is %d times its bootTimeout", bmcreport.POSTTimeouts*nb.silence.Timeout, bmcreport.POSTTimeouts)
	}
	return fmt.Sprintf("%s; to see its screen, run %s", hint, advice.Console.Of(n.Cluster, n.Name).Inline())
}
