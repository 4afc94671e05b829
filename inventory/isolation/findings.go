package isolation

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// softwareKeys say what runs on a machine, and not which one it is or how it is reached. An error in any other key, also
// in one that is added later, stops the work on the machine. That includes labels, because they select machines (I16).
var softwareKeys = []string{
	"addresses", "arch", "bond", "bootTimeout", "bootstrap", "clusterEndpoint", "configPatches", "data", "dataFiles", "dns0", "dns1",
	"extraConfigPatches", "gateway", "install", "installDisk", "installDiskModel", "installerRegistry", "interface", "kernelArgs",
	"kubernetesVersion", "legacySections", "localBoot", "machineConfig", "mtu", "netmask", "networkFrom", "ntp", "schematic",
	"schematicID", "secretsBundle", "secureBoot", "talosVersion", "talosconfig", "upgrade", "versionContract", "vlan",
}

var (
	// subnetRules are reported at ip, although they leave no doubt about that address.
	subnetRules = []inventory.Rule{inventory.RuleGatewayOutside, inventory.RuleNoNetmask}
	// identityRules may be reported at one of softwareKeys.
	identityRules = []inventory.Rule{inventory.RuleSameMAC, inventory.RuleUnidentified, inventory.RuleClearPassword}
	// unreadRules mean that not even the text of a file, or the list of a folder, is known.
	unreadRules = []inventory.Rule{
		inventory.RuleUnreadable, inventory.RuleNotAFile, inventory.RuleLinkOutside, inventory.RuleTooLarge, inventory.RuleNotUTF8,
		inventory.RuleDefaultsTwice,
	}
)

// sparesMachine reports whether an error leaves the identity and the BMC of its nodes beyond doubt.
func sparesMachine(f inventory.Finding) bool {
	section, _, _ := strings.Cut(f.Field, ".")
	isSoftware := slices.Contains(softwareKeys, section)

	switch {
	case slices.Contains(identityRules, f.Rule):
		return false
	case slices.Contains(subnetRules, f.Rule):
		return true
	case f.Rule != inventory.RuleUnknownKey:
		return isSoftware
	case resemblesMachineKey(lastKey(f.Field)):
		return false
	default:
		return isSoftware || inventory.Nearest(f.Field, softwareKeys) != ""
	}
}

// resemblesMachineKey ignores sections, because the key may also be indented wrongly.
func resemblesMachineKey(key string) bool {
	var machineKeys []string
	for _, field := range inventory.Fields() {
		if section, _, _ := strings.Cut(field.Path, "."); !slices.Contains(softwareKeys, section) {
			machineKeys = append(machineKeys, lastKey(field.Path))
		}
	}

	return inventory.Nearest(key, machineKeys) != ""
}

func lastKey(field string) string { return field[strings.LastIndex(field, ".")+1:] }

// mayHideNodes reports whether any cluster may lack nodes because of an error (I14).
func mayHideNodes(f inventory.Finding, readers []inventory.Node) bool {
	isUnread := f.Field == "" && slices.Contains(unreadRules, f.Rule)
	lacksCluster := slices.ContainsFunc(readers, func(n inventory.Node) bool { return n.Cluster == "" })

	return isUnread || lacksCluster || f.Field == "cluster"
}

// isOtherParty covers the conflicts that are reported in the file of only one of their nodes.
func isOtherParty(n inventory.Node, f inventory.Finding, readers []inventory.Node) bool {
	return slices.ContainsFunc(readers, func(reader inventory.Node) bool {
		switch f.Rule {
		case inventory.RuleVIPTaken:
			return isSameAddress(n.VIP, reader.VIP) && f.Field == "vip" || isSameAddress(n.VIP, reader.IP)
		case inventory.RuleSameBoardSerial:
			return isSameSerial(n.BoardSerial, reader.Serial)
		case inventory.RuleSameOutlet: // the commands of two drivers are equal, and only the settings say of which
			return n.Power.Driver != "" && f.Field == "power.driver"
		default:
			return false
		}
	})
}

func isSameAddress(a, b string) bool {
	first, _ := netip.ParseAddr(a)
	second, _ := netip.ParseAddr(b)

	return first.IsValid() && first.Unmap() == second.Unmap()
}

func isSameSerial(a, b string) bool {
	a = identity.NormalizeSerial(a)

	return a != "" && a == identity.NormalizeSerial(b)
}
