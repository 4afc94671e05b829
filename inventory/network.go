package inventory

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/internal/network"
)

// Network is the model from which a node's kernel arguments and machine config are made.
type Network = network.Network

// BootedFrom returns the node as it is after the card with this MAC has booted. That card gets the
// address, unless the inventory names another card or a bond.
func (n Node) BootedFrom(mac string) Node {
	n.bootMAC = identity.NormalizeMAC(mac)
	return n
}

// Network returns the network that the node's fields describe. It does not fail for a node of a
// valid inventory.
func (n Node) Network() (Network, error) {
	w := Network{Card: network.Card(cmp.Or(n.Interface, n.bootMAC)), Hostname: n.Name, Netmask: n.Netmask, NTP: n.NTP}
	var ip netip.Addr
	for _, a := range []struct {
		field, text string
		to          *netip.Addr
	}{{"ip", n.IP, &ip}, {"gateway", n.Gateway, &w.Gateway}, {"vip", n.VIP, &w.VIP}, {"dns0", n.DNS0, &w.DNS[0]}, {"dns1", n.DNS1, &w.DNS[1]}} {
		if err := a.to.UnmarshalText([]byte(a.text)); err != nil {
			return Network{}, fmt.Errorf("%s: %q is not an IP address", a.field, a.text)
		}
	}
	bits, _ := MaskBits(n.Netmask)
	if w.Address = netip.PrefixFrom(ip, cmp.Or(bits, ip.BitLen())); ip.IsValid() && !w.Address.IsValid() {
		return Network{}, fmt.Errorf("netmask: %s does not match ip %s", n.Netmask, n.IP)
	}
	vlan, err := strconv.ParseUint(cmp.Or(n.VLAN, "0"), 10, 12)
	if err != nil {
		return Network{}, fmt.Errorf("vlan: %q is not a VLAN", n.VLAN)
	}
	mtu, err := strconv.ParseUint(cmp.Or(n.MTU, "0"), 10, 16)
	if err != nil {
		return Network{}, fmt.Errorf("mtu: %q is not an MTU", n.MTU)
	}
	if w.Bond, w.MTU, err = n.bond(); err != nil {
		return Network{}, err
	}
	if w.Bond != nil {
		w.Card = ""
	}
	w.VLAN, w.MTU = uint16(vlan), cmp.Or(uint32(mtu), w.MTU)
	return w, nil
}

// bond returns the bond that carries the address, or nil. It comes from the key bond, or with its
// MTU from the kernel argument bond=.
func (n Node) bond() (*network.Bond, uint32, error) {
	if len(n.Bond.Members) > 0 {
		name := "bond0"
		if strings.HasPrefix(n.Interface, "bond") {
			name = n.Interface
		}
		return network.NewBond(name, n.Bond.Members, n.Bond.Mode), 0, nil
	}
	value, given := n.bondArg()
	if !given {
		return nil, 0, nil
	}
	bond, mtu, err := network.ParseBond(value)
	if err != nil || n.Interface != "" && n.Interface != bond.Name {
		return nil, 0, err
	}
	return bond, mtu, nil
}

// bondArg returns the value of the first bond=, which is the only one that Talos reads.
func (n Node) bondArg() (value string, given bool) {
	if value, given = argValue(n.KernelArgs, "bond="); given {
		return value, true
	}
	return argValue(n.imageArgs(), "bond=")
}

// argValue returns what follows the prefix in the first argument that has it.
func argValue(args, prefix string) (value string, given bool) {
	for arg := range strings.FieldsSeq(args) {
		if value, given = strings.CutPrefix(arg, prefix); given {
			return value, true
		}
	}
	return "", false
}

// ImpliesNIC reports whether the generated machine config selects the NIC that has booted, by its MAC, because the file names none.
func (n Node) ImpliesNIC() bool {
	return n.Interface == "" && len(n.Bond.Members) == 0 && n.IP != "" && n.GeneratesConfig()
}

// ListNICsByMAC returns the MACs in interface and bond.members.
func (n Node) ListNICsByMAC() (macs []string) {
	for _, nic := range append([]string{n.Interface}, n.Bond.Members...) {
		if mac := identity.NormalizeMAC(strings.TrimPrefix(nic, "enx")); mac != "" {
			macs = append(macs, mac)
		}
	}

	return macs
}
