package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/pxe/dhcp"
)

// ethernetMTU is expected by PXE firmware. It asks TFTP for blocks that fill such a frame, and does
// not reassemble fragments.
const ethernetMTU = 1500

// eachLink runs the check of one interface for all configured interfaces. If there are none, the
// name is empty.
func eachLink(check func(ctx context.Context, h *host, name string) []Finding) func(context.Context, *host) []Finding {
	return func(ctx context.Context, h *host) []Finding {
		names := h.Interfaces
		if len(names) == 0 {
			names = []string{""}
		}
		found := make([]Finding, 0, len(names))
		for _, name := range names {
			found = append(found, check(ctx, h, name)...)
		}
		return found
	}
}

// link returns the interface with this name, or else the one with the configured address.
func (h *host) link(name string) (*net.Interface, error) {
	if name != "" {
		return net.InterfaceByName(name)
	}
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for i := range all {
		if hasAddress(&all[i], h.Address) || (all[i].Flags&net.FlagLoopback != 0 && h.Address.IsLoopback()) {
			return &all[i], nil
		}
	}
	return nil, fmt.Errorf("no interface has the address %s", h.Address)
}

func hasAddress(link *net.Interface, address netip.Addr) bool {
	addresses, _ := link.Addrs()
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(address.AsSlice())
	})
}

// forDHCP reports a problem that only stops the boot services if this host serves DHCP.
func (h *host) forDHCP(subject, message, hint string) Finding {
	if h.Mode == ModeOff {
		return warn(subject, message, hint)
	}
	return fail(subject, message, hint)
}

// addressesOf returns an interface's IPv4 addresses, or none if they cannot be read.
func addressesOf(link *net.Interface) []netip.Prefix {
	addresses, _ := link.Addrs()
	return dhcp.IPv4(addresses)
}

func checkInterface(_ context.Context, h *host, name string) []Finding {
	if name == "" && !h.Address.IsValid() {
		return []Finding{h.forDHCP("", "neither network.interface nor network.address is configured", "set one in provision.yaml, so that machines can find this host on their network; `ip -br address` lists them")}
	}
	link, err := h.link(name)
	if err != nil && name == "" && h.AddressMoves {
		return []Finding{h.elsewhere("")}
	}
	if err != nil {
		return []Finding{h.forDHCP(name, err.Error(), "fix network.interface and network.address in provision.yaml; `ip -br address` lists this host's addresses")}
	}
	if link.Flags&net.FlagUp == 0 {
		return []Finding{fail(link.Name, "it is down", fmt.Sprintf("`ip link set %s up`, and make sure that it comes up at boot", link.Name))}
	}
	// Drivers without a link state report "unknown", for example for loopback and tunnels.
	if state := operState(link.Name); state != "up" && state != "unknown" && state != "" {
		return []Finding{judgeMissingLink(os.DirFS("/sys/class/net"), link.Name, state)}
	}
	found := []Finding{ok(link.Name, fmt.Sprintf("up, MTU %d", link.MTU))}
	if link.MTU < ethernetMTU {
		found = append(found, warn(link.Name, fmt.Sprintf("its MTU is %d; PXE firmware expects %d", link.MTU, ethernetMTU), fmt.Sprintf("TFTP sends smaller blocks here; if this is not a tunnel or overlay, run `ip link set %s mtu %d`", link.Name, ethernetMTU)))
	}
	if link.Flags&net.FlagLoopback != 0 {
		found = append(found, warn(link.Name, "it is the loopback interface: only emulated machines can use it", "for servers, set network.interface to the NIC on their network"))
	}
	return found
}

func operState(name string) string {
	text, err := os.ReadFile(filepath.Join("/sys/class/net", name, "operstate"))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

func checkAddress(_ context.Context, h *host, name string) []Finding {
	if h.Address.Unmap().Is6() {
		return []Finding{h.forDHCP(h.Address.String(), "it is IPv6, but DHCP and TFTP need IPv4", "for PXE, set network.address to an IPv4 address of this host")}
	}
	link, err := h.link(name)
	if err != nil || link.Flags&net.FlagLoopback != 0 {
		return nil // the check of the interface reports this; 127.0.0.0/8 belongs to this host
	}
	addresses := addressesOf(link)
	own := h.Address
	if _, here := prefixOf(addresses, own); len(h.Interfaces) > 1 && len(addresses) > 0 && !here {
		own = addresses[0].Addr() // network.address belongs to another interface
	}
	switch {
	case len(addresses) == 0:
		return []Finding{h.forDHCP(link.Name, "it has no IPv4 address, which DHCP and TFTP need", fmt.Sprintf("assign a static one: `ip address add ADDRESS/24 dev %s`; it must not come from provision's own DHCP server", link.Name))}
	case !own.IsValid() && len(addresses) > 1:
		return []Finding{h.forDHCP(link.Name, fmt.Sprintf("it has the addresses %s; the configuration does not say which of them machines must use", join(addresses)), "set network.address in provision.yaml")}
	case !own.IsValid():
		own = addresses[0].Addr()
	}
	network, has := prefixOf(addresses, own)
	if !has && h.AddressMoves {
		return []Finding{h.elsewhere(link.Name)}
	}
	if !has {
		return []Finding{h.forDHCP(link.Name, fmt.Sprintf("network.address %s is not among its addresses %s", own, join(addresses)), "fix network.address, or give the interface that address")}
	}
	return append([]Finding{ok(link.Name, "this host is "+network.String())}, h.subnetsReached(network)...)
}

// elsewhere reports an address that this host does not have, and that another controller may have.
func (h *host) elsewhere(link string) Finding {
	return warn(link, fmt.Sprintf("network.address %s is currently not assigned to this host", h.Address), "no action is needed if another controller is the leader and has it")
}

// subnetsReached warns if no DHCP subnet belongs to the interface, because then all machines must
// be behind relays.
func (h *host) subnetsReached(own netip.Prefix) []Finding {
	if h.Mode != ModeServer || len(h.Subnets) == 0 {
		return nil
	}
	for _, s := range h.Subnets {
		if s.Contains(own.Addr()) {
			return nil
		}
	}
	return []Finding{warn(own.Addr().String(), fmt.Sprintf("it is in none of the DHCP subnets %s: only relayed requests will be answered", join(h.Subnets)), "fix dhcp.subnets, unless every machine is behind a DHCP relay that points here")}
}

func prefixOf(all []netip.Prefix, address netip.Addr) (netip.Prefix, bool) {
	for _, p := range all {
		if p.Addr() == address {
			return p, true
		}
	}
	return netip.Prefix{}, false
}

func join(all []netip.Prefix) string {
	words := make([]string, 0, len(all))
	for _, p := range all {
		words = append(words, p.String())
	}
	return strings.Join(words, ", ")
}
