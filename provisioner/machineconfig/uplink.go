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

// Uplink is how a config connects an address. A link that it lacks is the zero link.
type Uplink struct {
	Top, VLAN, Bond Link
	NIC             LinkRef
	mtu             string
}

// UplinkOf follows the link with an address down to its NICs. Without one, it takes the only link that uses DHCP.
func (l *links) UplinkOf(ip netip.Addr) (u Uplink, known bool) {
	tops := l.With(ip)
	if len(tops) == 0 {
		tops = slices.DeleteFunc(slices.Clone(l.All), func(one Link) bool { return !one.dhcp })
		tops = slices.CompactFunc(tops, func(a, b Link) bool { return a.LinkRef == b.LinkRef })
	}
	if len(tops) != 1 || tops[0].Inner || tops[0].Name == "lo" {
		return u, false
	}
	u.Top = tops[0]
	one := u.Top
	if !one.Virtual {
		one = l.Defined(one.LinkRef)
	}
	for range l.All { // a config may have a loop
		switch u.mtu = cmp.Or(u.mtu, one.MTU); {
		case one.bond:
			u.Bond = one
			return u, true
		case one.vlan != "":
			u.VLAN = one
		case len(one.lower) == 0:
			u.NIC = one.LinkRef
			return u, true
		}
		if len(one.lower) > 0 {
			one = l.Defined(one.lower[0])
		}
	}
	u.NIC = one.LinkRef
	return u, true
}

// Defined returns the link that a reference means. A config need not describe a NIC.
func (l *links) Defined(ref LinkRef) Link {
	found := Link{LinkRef: ref}
	for _, one := range l.All {
		if one.LinkRef == ref && !found.Virtual && (one.Virtual || found.MTU == "") {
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
	l := &c.Of().Facts.Links
	ip, _ := netip.ParseAddr(n.IP) // no link has the zero address
	u, known := l.UplinkOf(ip)
	if !known {
		return n
	}
	if i := slices.IndexFunc(u.Top.gateways, func(a netip.Addr) bool { return a.Is4() == ip.Is4() }); i >= 0 {
		n.Gateway = u.Top.gateways[i].String()
	}
	n.VLAN, n.MTU, n.Bond, n.Interface = u.VLAN.vlan, u.mtu, inventory.Bond{}, ""
	if !u.Bond.bond {
		cabled := slices.DeleteFunc(slices.Clone(present), func(p talos.Link) bool { return !p.Physical || !p.Carrier })
		if nics := l.namesOf(u.NIC, cabled); len(nics) == 1 && (n.VLAN != "" || len(cabled) > 1) {
			n.Interface = nics[0]
		}
		return n
	}
	members := slices.DeleteFunc(slices.Clone(present), func(p talos.Link) bool { return p.Master != u.Bond.Name })
	for _, ref := range u.Bond.lower {
		for _, name := range l.namesOf(ref, members) {
			if !slices.Contains(n.Bond.Members, name) {
				n.Bond.Members = append(n.Bond.Members, name)
			}
		}
	}
	if len(n.Bond.Members) > 0 {
		n.Bond.Mode = u.bondMode()
	}
	if u.Bond.Name != "bond0" && strings.HasPrefix(u.Bond.Name, "bond") {
		n.Interface = u.Bond.Name
	}
	return n
}

func (u Uplink) bondMode() string { return cmp.Or(u.Bond.mode, "balance-rr") }

// namesOf returns the NICs that a reference means, as the kernel command line can name them. It has no aliases and no selectors.
func (l *links) namesOf(ref LinkRef, present []talos.Link) (names []string) {
	if ref.Name != "" && l.alias(ref.Name) == "" {
		return []string{ref.Name}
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
	u, known := c.Of().Facts.Links.UplinkOf(w.Address.Addr())
	switch {
	case !known || !slices.Contains(u.Top.addresses, w.Address.Addr()) || n.SecureBoot:
	case u.Bond.bond && w.Bond == nil && !slices.Contains(anySwitch, u.bondMode()):
		return fmt.Sprintf("set bond: {members: [NIC, NIC], mode: %s} in its file", u.bondMode()),
			fmt.Errorf("its machine config has %s on the bond %s, but its network boot has no bond", n.IP, u.Bond.Name)
	case u.VLAN.vlan != "" && n.VLAN == "" && !strings.Contains(n.KernelArgs, "vlan="):
		return fmt.Sprintf("set vlan: %s in its file", u.VLAN.vlan),
			fmt.Errorf("its machine config has %s in the VLAN %s, but its network boot has no VLAN", n.IP, u.VLAN.vlan)
	}
	return "", nil
}
