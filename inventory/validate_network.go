package inventory

import (
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/internal/network"
)

// networkRules check the model of a node's network.
var networkRules = []func(Node, Network) Findings{vlanFits, bondFits, vipFits, routeGiven, namesLast, cardsExist}

func networkFits(n Node) Findings {
	if _, _, err := n.bond(); err != nil {
		return n.report(RuleBond, "kernelArgs", "fix it, or define the bond with the key bond", "%v", err)
	}
	w, err := n.Network()
	if err != nil {
		return nil // the value was reported when it was read
	}
	var findings Findings
	for _, rule := range networkRules {
		findings = append(findings, rule(n, w)...)
	}
	return findings
}

func (n Node) runsTalos19() bool { return strings.HasPrefix(n.TalosVersion, "v1.9.") }

func vlanFits(n Node, w Network) Findings {
	switch {
	case w.VLAN == 0 || n.SecureBoot: // secureBootFits checks that
	case n.IP == "":
		return n.report(RuleVLANUnused, "vlan", "set ip, or unset vlan with \"vlan: null\"", "%s has a vlan but no ip: it boots with DHCP and without the vlan", n.Name)
	case n.runsTalos19() && (w.NeedsBootCard() || strings.HasPrefix(w.Link(), "enx")):
		// Talos 1.9 takes every device of ip= that begins with enx for a MAC, also that of a VLAN.
		return n.report(RuleVLANNowhere, "vlan", "set interface to the NIC's name, like ens1, or use Talos v1.10 or later",
			"%s has a vlan on a NIC that is known only by its MAC, with which Talos %s cannot boot", n.Name, n.TalosVersion)
	}
	return nil
}

func bondFits(n Node, w Network) Findings {
	if len(n.Bond.Members) == 0 {
		if n.Bond.Mode == "" || n.IP == "" {
			return nil
		}
		return n.reportNode(RuleBond, "bond.mode", "list its NICs in bond.members, or unset the bond with \"bond: null\"", "%s has a bond without members", n.Name)
	}
	cards := slices.Sorted(slices.Values(w.Cards()))
	switch _, inArgs := n.bondArg(); {
	case inArgs:
		return n.report(RuleBond, "bond.members", "remove one of the two", "%s has a bond here, and bond= in its kernel arguments", n.Name)
	case len(slices.Compact(cards)) < len(n.Bond.Members):
		return n.report(RuleBond, "bond.members", "list each NIC once", "the bond of %s has the same NIC twice", n.Name)
	case n.IP == "":
		return n.report(RuleBondUnused, "bond.members", "set ip, or unset the bond with \"bond: null\"", "%s has a bond but no ip: it boots with DHCP and without the bond", n.Name)
	}
	return nil
}

// vipFits does not ask whether the vip is in the node's network, because a worker may be in another
// one. The check of the machine config knows the role.
func vipFits(n Node, w Network) Findings {
	switch {
	case !w.VIP.IsValid():
	case w.VIP == w.Gateway:
		return n.report(RuleVIPTaken, "vip", "choose an unused address", "the VIP %s is the address of the gateway", n.VIP)
	case w.Address.Addr().Is4() && w.Address.Bits() < 31 && (w.VIP == w.Address.Masked().Addr() || w.VIP == broadcast(w.Address)):
		return n.report(RuleVIPTaken, "vip", "choose an address between them", "the VIP %s is the first or the last address of the network %s", n.VIP, w.Address.Masked())
	}
	return nil
}

// cardsExist reports a MAC that is left from a replaced board or NIC. One of another maker may be an add-in card, which
// many BMCs do not list.
func cardsExist(n Node, _ Network) Findings {
	const oui = len("00:00:00")
	listed := cardMACs(n.MACs...)
	var findings Findings
	check := func(key string, cards ...string) {
		for _, mac := range cardMACs(cards...) {
			sameMaker := mac != "" && slices.ContainsFunc(listed, func(other string) bool { return strings.HasPrefix(other, mac[:oui]) })
			if sameMaker && !slices.Contains(listed, mac) {
				findings = append(findings, n.report(RuleNICUnlisted, key, "after a repair, name the new NIC; if the machine does have this one, add it to macs",
					"%s uses the NIC %s, which is none of its macs", n.Name, mac)...)
			}
		}
	}
	check("interface", n.Interface)
	check("bond.members", n.Bond.Members...)
	return findings
}

// cardMACs returns the MACs among cards that are given by their name or their MAC.
func cardMACs(cards ...string) []string {
	return mapped(cards, func(card string) string { return network.Card(card).MAC() })
}

// routeGiven leaves a node with a machine config to the check of that config, which may have routes
// of its own.
func routeGiven(n Node, w Network) Findings {
	if !n.Install || n.IP == "" || n.Netmask == "" || w.Gateway.IsValid() || n.MachineConfig != "" || n.GeneratesConfig() {
		return nil
	}
	return n.report(RuleNoRoute, "ip", "set gateway, here or in a _defaults.yaml", "%s has an ip but no gateway: it cannot pull its installer from another network", n.Name)
}

var kernelName = regexp.MustCompile(`^eth\d+$`)

// namesLast reports names of cards that only the boot from the network has. Since Talos 1.10 a UEFI
// machine is installed with a UKI, which has no arguments but those of the schematic.
func namesLast(n Node, w Network) Findings {
	booted, _ := argValue(n.KernelArgs, "net.ifnames=")
	installed, _ := argValue(n.imageArgs(), "net.ifnames=")
	if booted != "0" || installed == "0" || n.IP == "" || n.runsTalos19() || !slices.ContainsFunc(w.Cards(), kernelName.MatchString) {
		return nil
	}
	return n.report(RuleCardRenamed, "kernelArgs", "put net.ifnames=0 into the extraKernelArgs of schematic, or specify the NIC by its MAC",
		"net.ifnames=0 in kernelArgs applies only to the network boot, so the installed node has no %s", strings.Join(w.Cards(), " or "))
}
