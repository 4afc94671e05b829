package inventory

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
)

// judge reports errors between the values of one node. Errors in single values were reported when
// they were read.
func judge(n Node) Findings {
	var findings Findings
	for _, rule := range rules {
		findings = append(findings, rule(n)...)
	}
	if !n.Damaged() {
		for _, rule := range completeness {
			findings = append(findings, rule(n)...)
		}
	}
	return findings
}

// Damaged reports whether a part of the node's files could not be read, which Load reports as an error. A value that
// seems to be missing may be in that part.
func (n Node) Damaged() bool { return n.values != nil && n.values.damaged }

// once removes duplicates, because an error in a _defaults.yaml concerns every node below it.
func once(findings Findings) Findings {
	seen := make(map[Finding]bool, len(findings))
	return slices.DeleteFunc(findings, func(f Finding) bool {
		repeated := seen[f]
		seen[f] = true
		return repeated
	})
}

// rules check the existing values of a node.
var rules = []func(Node) Findings{
	hostnameIsLabel, addressFits, timeServerIsAddress, passwordOnce, commandLineFits, argsSuffice,
	schematicOnce, schematicArgsFit, secureBootFits, nodeIDAlone, powerOnce,
}

// completeness rules report missing values. They are skipped if a part of the node's files could
// not be read, because the value may be there.
var completeness = []func(Node) Findings{
	inCluster, identifiable, bootable, argsGiven, addressComplete, networkFits, bmcComplete, bmcAddressed, fitsIPMI, configComplete,
}

// report makes a finding at the place of a field. If the value comes from another file and is right
// there, the finding is at the node's own file.
func (n Node) report(rule Rule, field, hint, format string, args ...any) Findings {
	o := n.Origin(field)
	if o.File == "" {
		o = Origin{File: n.File, Line: 1, Column: 1}
	}
	return Findings{{
		Severity: rule.severity(), Rule: rule, File: o.File, Line: o.Line, Column: o.Column, Field: field,
		Message: fmt.Sprintf(format, args...), Hint: hint,
	}}
}

// reportNode makes an error about the whole node in its own file.
func (n Node) reportNode(rule Rule, field, hint, format string, args ...any) Findings {
	f := n.report(rule, field, hint, format, args...)
	if f[0].File != n.File {
		f[0].File, f[0].Line, f[0].Column = n.File, 1, 1
	}
	return f
}

var labelPattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// hostnameIsLabel checks for an RFC 1123 label in lower case, as Kubernetes needs it.
func hostnameIsLabel(n Node) Findings {
	if labelPattern.MatchString(n.Name) {
		return nil
	}
	return Findings{{
		Rule: RuleHostname, File: n.File, Field: "name", Message: fmt.Sprintf("%q is not a hostname", wording.Excerpt(n.Name)),
		Hint: "name the file with lower-case letters, digits and hyphens, at most 63, like node-01.yaml",
	}}
}

func inCluster(n Node) Findings {
	if n.Cluster != "" {
		return nil
	}
	return n.reportNode(RuleNoCluster, "cluster", "move the file into a directory named after its cluster, or set cluster", "%s does not belong to a cluster", n.Name)
}

// addressFits compares ip, netmask and gateway.
func addressFits(n Node) Findings {
	ip, err := netip.ParseAddr(n.IP)
	if err != nil {
		return nil
	}
	gateway, err := netip.ParseAddr(n.Gateway)
	hasGateway := err == nil
	if hasGateway && ip == gateway {
		return n.report(RuleIsGateway, "ip", "give the node its own address, if another machine is the gateway",
			"%s has the address of its gateway, %s", n.Name, n.IP)
	}
	bits, ok := MaskBits(n.Netmask)
	if !ok {
		return nil
	}
	network, err := ip.Prefix(bits)
	if err != nil {
		return n.report(RuleAddressFamily, "netmask", "use a netmask of the same IP family as ip", "%s has netmask %s, which does not match ip %s", n.Name, n.Netmask, n.IP)
	}
	hostBits := ip.BitLen() - bits
	switch {
	case hostBits > 1 && ip.Is4() && ip == network.Masked().Addr():
		return n.report(RuleIsNetwork, "ip", "give the node another address", "ip %s of %s is the address of the network %s itself", n.IP, n.Name, network.Masked())
	case hostBits > 1 && ip.Is4() && ip == broadcast(network):
		return n.report(RuleIsBroadcast, "ip", "give the node another address", "ip %s of %s is the broadcast address of %s", n.IP, n.Name, network.Masked())
	case hasGateway && gateway.Is4() != ip.Is4():
		return n.report(RuleAddressFamily, "gateway", "use a gateway of the same IP family as ip", "%s has gateway %s, which does not match ip %s", n.Name, n.Gateway, n.IP)
	case hasGateway && hostBits > 1 && !gateway.IsLinkLocalUnicast() && !network.Contains(gateway):
		return n.report(RuleGatewayOutside, "ip", fmt.Sprintf("fix ip, netmask (%s) or gateway (%s)", n.Origin("netmask"), n.Origin("gateway")),
			"ip %s of %s and gateway %s are not in the same subnet with netmask %s", n.IP, n.Name, n.Gateway, n.Netmask)
	}
	return nil
}

// timeServerIsAddress only warns, because a run can boot such a node.
func timeServerIsAddress(n Node) Findings {
	if n.NTP == "" || n.IP == "" || n.timeServerIsAddress() {
		return nil
	}
	return n.report(RuleTimeServerName, "ntp", "use the IP address of an NTP server, or unset ntp with \"ntp: null\"",
		"ntp %s is a hostname, which Talos cannot parse in ip=: a run omits it, and in static files it makes Talos ignore ip= and vlan= altogether", n.NTP)
}

func broadcast(network netip.Prefix) netip.Addr {
	octets := network.Masked().Addr().As4()
	for bit := network.Bits(); bit < 32; bit++ {
		octets[bit/8] |= 0x80 >> (bit % 8)
	}
	return netip.AddrFrom4(octets)
}

func addressComplete(n Node) Findings {
	if n.IP == "" || n.Netmask != "" {
		return nil
	}
	return n.report(RuleNoNetmask, "ip", "set netmask, here or in a _defaults.yaml", "%s has an ip but no netmask", n.Name)
}

// identifiable reports a node without identifying values, because every machine could be that node
// (I1).
func identifiable(n Node) Findings {
	if !n.Install || n.NamesHardware() {
		return nil
	}
	if n.NodeID != "" {
		return n.reportNode(RuleUnidentified, "install", "set install: false in its file", "%s is marked install, but a nodeID does not identify a bootable machine", n.Name)
	}
	return n.reportNode(RuleUnidentified, "install", "give it a bmc.address, serial, boardSerial, uuid or mac", "%s is marked install, but nothing identifies its machine", n.Name)
}

// nodeIDAlone keeps a node ID from vouching for hardware: nothing ties it to the machine behind a BMC (I1).
func nodeIDAlone(n Node) Findings {
	if n.NodeID == "" || !n.NamesHardware() {
		return nil
	}
	return n.report(RuleNodeID, "nodeID", "remove nodeID; or, if the node is a container, its serial, boardSerial, uuid, mac and bmc.address",
		"%s has a nodeID, which is only for nodes without hardware identity and BMC", n.Name)
}

func bootable(n Node) Findings {
	var findings Findings
	for _, needed := range []struct{ field, value string }{{"schematicID or schematic", n.SchematicID}, {"talosVersion", n.TalosVersion}} {
		if n.Install && needed.value == "" {
			findings = append(findings, n.reportNode(RuleUnbootableNode, "install", "set it, here or in a _defaults.yaml", "%s is marked install, but has no %s", n.Name, needed.field)...)
		}
	}
	return findings
}
