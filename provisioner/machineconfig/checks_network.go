package machineconfig

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/meta"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/schematic"
)

// network compares the config with the network that the node boots with. Kernel arguments only
// apply to the boot from the network. An installed node has what its config says, or uses DHCP.
func (k *checker) network() {
	w, err := k.node.Network()
	if err != nil {
		return // the inventory reports it
	}
	l := &k.Of().Facts.Links
	k.address(w, l)
	k.bonds(w, l)
	k.checkBondMonitors(w, l)
	k.vip(w, l)
	const longest = 15 // IFNAMSIZ without its NUL
	for _, one := range l.All {
		if one.Virtual && len(one.Name) > longest {
			k.fail(inventory.RuleConfigLink, "shorten it, or "+useNodePatch, "creates the link %s, whose name has more than the %d characters that Linux allows", one.Name, longest)
		}
	}
}

// address checks the address and the route. A config that explicitly uses DHCP relies on a
// reservation there.
func (k *checker) address(w inventory.Network, l *links) {
	switch {
	case k.node.GeneratesConfig() && l.count(w.Address.Addr()) > 1:
		k.fail(inventory.RuleConfigLink, "remove it from the patch, or set networkFrom: patches in the inventory", "has its ip %s twice: from the inventory and from a patch", k.node.IP)
	case l.addressless() && !strings.Contains(k.node.IP, ":") && !k.imageHas("ip="): // a router may give an address of IPv6
		k.foretell(inventory.RuleConfigAddress, "add a DHCPv4Config or an address for the NIC", "has a link document, which disables the default DHCP, and assigns no address to any NIC: the installed node would have none")
	case !w.Address.IsValid() || l.Leases > 0:
	case k.node.NetworkFrom == inventory.NetworkFromPatches && len(k.Addresses()) == 0: // its patches leave it to DHCP
	case len(l.With(w.Address.Addr())) == 0 && slices.ContainsFunc(k.Addresses(), w.Address.Contains):
		other := k.Addresses()[slices.IndexFunc(k.Addresses(), w.Address.Contains)]
		k.warn(inventory.RuleConfigAddress, "correct one of the two", "does not assign its ip %s (%s) to an interface, but %s: the installed node would respond there",
			k.node.IP, k.node.Origin("ip"), other)
	case len(l.With(w.Address.Addr())) == 0 && l.documented:
		k.warn(inventory.RuleConfigAddress, "add it to the addresses of a link, or add a DHCPv4Config", "does not assign its ip %s (%s) to an interface, and its link documents disable the default DHCP: the installed node would not have this address", k.node.IP, k.node.Origin("ip"))
	case len(l.With(w.Address.Addr())) == 0:
		k.warn(inventory.RuleConfigAddress, "add it to the addresses of an interface, or reserve it in DHCP", "does not assign its ip %s (%s) to an interface: the installed node would get its address by DHCP", k.node.IP, k.node.Origin("ip"))
	case !l.routed && k.node.Install:
		k.warn(inventory.RuleNoRoute, "set gateway in the inventory, or add a route to your own config", "has a static address and no route: the node cannot pull its installer from another network")
	case l.routed && w.GatewayNeedsRoute() && !slices.ContainsFunc(l.onLink, func(p netip.Prefix) bool { return p.Contains(w.Gateway) }):
		k.warn(inventory.RuleNoRoute, "add a route to "+hostRoute(w.Gateway).String()+", or "+useNodePatch, "has no route to the gateway %s, so Linux rejects the default route", w.Gateway)
	}
}

var bondName = regexp.MustCompile(`^bond\d+(\.\d+)?$`)

// bonds reports a bond that the installed node would not have.
func (k *checker) bonds(w inventory.Network, l *links) {
	if k.imageHas("bond=") {
		return
	}
	const hint = "define the bond in the config, or describe it with the key bond and " + useNodePatch
	report := k.fail
	if id := k.node.SchematicID; w.Bond == nil && k.node.Schematic == nil && id != "" && id != schematic.Vanilla {
		report = k.warn // only the factory knows the arguments of this image
	}
	for _, ref := range l.Below(l.All) {
		if bondName.MatchString(ref.Name) || w.Bond != nil && ref.Name == w.Bond.Name {
			report(inventory.RuleConfigLink, hint, "uses %s without defining it: the installed node would have no network there", ref.Name)
			return
		}
	}
	if w.Bond != nil && !slices.ContainsFunc(l.All, func(one Link) bool { return one.bond }) {
		k.warn(inventory.RuleConfigLink, hint, "has no bond, although the inventory gives the node %s", w.Bond.Name)
	}
}

// checkBondMonitors warns of a bond that never notices a dead member. Talos sends Linux a miimon of 0 if the config has
// none (adapters/network/bond_master_spec.go), and only warns of that in a BondConfig for 802.3ad.
func (k *checker) checkBondMonitors(w inventory.Network, l *links) {
	for _, one := range l.All {
		copiesArgument := w.Bond != nil && w.Bond.Name == one.Name && len(k.node.Bond.Members) == 0 // no patch has its options
		talosWarns := one.mode == "802.3ad" && k.HasKind("BondConfig")
		if !one.unmonitored || talosWarns || copiesArgument {
			continue
		}
		k.warn(inventory.RuleConfigLink, setMiimon, "has no miimon for the bond %s, which would go on sending through a NIC that has lost its link", one.Name)
		k.moveLastFinding(At(MainKind, "machine.network.interfaces.bond").isKeyOf, namesDocument("BondConfig", one.Name))
	}
}

const setMiimon = "set miimon to 100 in the bond"

// imageHas reports whether the installed system may get a part of its network from elsewhere than its
// config: from META, or from a kernel argument with this beginning.
func (k *checker) imageHas(argument string) bool {
	var image schematic.Customization
	if k.node.Schematic != nil {
		image = k.node.Schematic.Customization
	}
	return slices.ContainsFunc(image.Meta, func(m schematic.Meta) bool { return m.Key == meta.MetalNetworkPlatformConfig }) ||
		slices.ContainsFunc(slices.Concat(k.Install().ExtraArgs, image.ExtraKernelArgs), func(arg string) bool { return strings.HasPrefix(arg, argument) })
}

func (k *checker) vip(w inventory.Network, l *links) {
	switch {
	case !w.VIP.IsValid() || !k.ControlPlane():
	case !slices.Contains(l.vips, w.VIP):
		k.warn(inventory.RuleConfigAddress, "add it to the config, or give the node an ip and "+useNodePatch, "is missing the VIP %s (%s)", w.VIP, k.node.Origin("vip"))
	case w.Address.IsValid() && !w.Address.IsSingleIP() && !w.Address.Contains(w.VIP):
		k.warn(inventory.RuleConfigAddress, "choose a free address in that network", "has the VIP %s (%s) outside of the node's network %s", w.VIP, k.node.Origin("vip"), w.Address.Masked())
	}
}
