package machineconfig

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// uplink is how a config connects an address. A link that it lacks is the zero link.
type uplink struct {
	top, vlan, bond link
	nic             linkRef
	mtu             string
}

// uplinkOf follows the link with an address down to its NICs. Without one, it takes the only link that uses DHCP.
func (l *links) uplinkOf(ip netip.Addr) (u uplink, known bool) {
	tops := l.with(ip)
	if len(tops) == 0 {
		tops = slices.DeleteFunc(slices.Clone(l.all), func(one link) bool { return !one.dhcp })
		tops = slices.CompactFunc(tops, func(a, b link) bool { return a.linkRef == b.linkRef })
	}
	if len(tops) != 1 || tops[0].inner || tops[0].name == "lo" {
		return u, false
	}
	u.top = tops[0]
	one := u.top
	if !one.virtual {
		one = l.defined(one.linkRef)
	}
	for range l.all { // a config may have a loop
		switch u.mtu = cmp.Or(u.mtu, one.mtu); {
		case one.bond:
			u.bond = one
			return u, true
		case one.vlan != "":
			u.vlan = one
		case len(one.lower) == 0:
			u.nic = one.linkRef
			return u, true
		}
		if len(one.lower) > 0 {
			one = l.defined(one.lower[0])
		}
	}
	u.nic = one.linkRef
	return u, true
}

// defined returns the link that a reference means. A config need not describe a NIC.
func (l *links) defined(ref linkRef) link {
	found := link{linkRef: ref}
	for _, one := range l.all {
		if one.linkRef == ref && !found.virtual && (one.virtual || found.mtu == "") {
			found = one
		}
	}
	return found
}

var orderedName = regexp.MustCompile(`^eth\d+$`)

// WithUplink returns a node with the gateway, VLAN, MTU, bond and interface by which the config connects its ip, so that
// a boot from the network has them too. present are the links of the running node. The node is unchanged if the
// config does not tell.
func (c Config) WithUplink(n inventory.Node, present []talos.Link) inventory.Node {
	l := &c.of().facts.links
	ip, _ := netip.ParseAddr(n.IP) // no link has the zero address
	u, known := l.uplinkOf(ip)
	if !known {
		return n
	}
	if i := slices.IndexFunc(u.top.gateways, func(a netip.Addr) bool { return a.Is4() == ip.Is4() }); i >= 0 {
		n.Gateway = u.top.gateways[i].String()
	}
	n.VLAN, n.MTU, n.Bond, n.Interface = u.vlan.vlan, u.mtu, inventory.Bond{}, ""
	if !u.bond.bond {
		cabled := slices.DeleteFunc(slices.Clone(present), func(p talos.Link) bool { return !p.Physical || !p.Carrier })
		if nics := l.namesOf(u.nic, cabled); len(nics) == 1 && (n.VLAN != "" || len(cabled) > 1) {
			n.Interface = nics[0]
		}
		return n
	}
	members := slices.DeleteFunc(slices.Clone(present), func(p talos.Link) bool { return p.Master != u.bond.name })
	for _, ref := range u.bond.lower {
		for _, name := range l.namesOf(ref, members) {
			if !slices.Contains(n.Bond.Members, name) {
				n.Bond.Members = append(n.Bond.Members, name)
			}
		}
	}
	if len(n.Bond.Members) > 0 {
		n.Bond.Mode = u.bondMode()
	}
	if u.bond.name != "bond0" && strings.HasPrefix(u.bond.name, "bond") {
		n.Interface = u.bond.name
	}
	return n
}

func (u uplink) bondMode() string { return cmp.Or(u.bond.mode, "balance-rr") }

// namesOf returns the NICs that a reference means, as the kernel command line can name them. It has no aliases and no selectors.
func (l *links) namesOf(ref linkRef, present []talos.Link) (names []string) {
	if ref.name != "" && l.alias(ref.name) == "" {
		return []string{ref.name}
	}
	means := l.matcher(ref)
	for _, p := range present {
		switch {
		case !p.Physical || !means(p):
		case orderedName.MatchString(p.Name): // the order of probing may change
			names = append(names, p.MAC)
		default:
			names = append(names, p.Name)
		}
	}
	return names
}

// anySwitch are the modes of a bond whose ports also carry the frames of a single NIC.
var anySwitch = []string{"active-backup", "balance-tlb", "balance-alb"}

// CheckBoot returns an error if the config has the node's ip on a bond or a VLAN that its kernel command line lacks. Talos would
// be out of reach after a boot from the network.
func (c Config) CheckBoot(n inventory.Node) (remedy string, err error) {
	w, _ := n.Network() // the inventory reports an error
	u, known := c.of().facts.links.uplinkOf(w.Address.Addr())
	switch {
	case !known || !slices.Contains(u.top.addresses, w.Address.Addr()) || n.SecureBoot:
	case u.bond.bond && w.Bond == nil && !slices.Contains(anySwitch, u.bondMode()):
		return fmt.Sprintf("set bond: {members: [NIC, NIC], mode: %s} in its file", u.bondMode()),
			fmt.Errorf("its machine config has %s on the bond %s, but its network boot has no bond", n.IP, u.bond.name)
	case u.vlan.vlan != "" && n.VLAN == "" && !strings.Contains(n.KernelArgs, "vlan="):
		return fmt.Sprintf("set vlan: %s in its file", u.vlan.vlan),
			fmt.Errorf("its machine config has %s in the VLAN %s, but its network boot has no VLAN", n.IP, u.vlan.vlan)
	}
	return "", nil
}
