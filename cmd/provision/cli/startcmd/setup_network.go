package startcmd

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// likelyPort returns the only port beside that of the default route. If there are several, it returns "". If
// there is none, it returns the port of the default route.
func likelyPort(*setup) string {
	var names []string
	outward, _ := defaultRoute()
	for name, prefixes := range session.Ports() {
		if !prefixes[0].Addr().IsLoopback() && name != outward {
			names = append(names, name)
		}
	}
	switch len(names) {
	case 0:
		return outward
	case 1:
		return names[0]
	}
	return ""
}

func setPort(s *setup, answer string) error {
	all := session.Ports()
	prefixes := all[answer]
	if len(prefixes) == 0 {
		known := make([]string, 0, len(all))
		for name, prefixes := range all {
			known = append(known, fmt.Sprintf("%s (%s)", name, prefixes[0]))
		}
		slices.Sort(known)
		return fmt.Errorf("%q is not an interface with an IPv4 address; this host has %s", answer, strings.Join(known, ", "))
	}
	s.Interface, s.host, s.Subnet = answer, prefixes[0], prefixes[0].Masked().String()
	s.Netmask = layout.Netmask(s.host)
	if len(prefixes) > 1 {
		s.Address = s.host.Addr().String()
	}
	return nil
}

// likelyRange returns a quarter of the network that contains neither this host nor its gateway. Of a large
// network, it considers the first 1,024 addresses. It never returns the first quarter.
func likelyRange(s *setup) string {
	network := s.host.Masked()
	if network.Bits() > 28 {
		return ""
	}
	_, gateway := defaultRoute()
	quarter := uint32(1) << min(32-network.Bits(), 10) / 4
	for _, n := range []uint32{2, 1, 3} {
		first, last := addressAfter(network.Addr(), n*quarter), addressAfter(network.Addr(), (n+1)*quarter-2)
		taken := func(a netip.Addr) bool { return first.Compare(a) <= 0 && a.Compare(last) <= 0 }
		if !taken(s.host.Addr()) && !taken(gateway) {
			return first.String() + "-" + last.String()
		}
	}
	return ""
}

// addressAfter returns the IPv4 address that is n addresses after another one.
func addressAfter(a netip.Addr, n uint32) netip.Addr {
	b := a.As4()
	binary.BigEndian.PutUint32(b[:], binary.BigEndian.Uint32(b[:])+n)
	return netip.AddrFrom4(b)
}

func setRange(s *setup, answer string) error {
	var r dhcp.Range
	if err := r.UnmarshalText([]byte(answer)); err != nil {
		return err
	}
	if network := s.host.Masked(); !network.Contains(r.First) || !network.Contains(r.Last) || r.Last.Less(r.First) {
		return fmt.Errorf("%s is not an address range in %s", answer, network)
	}
	s.Range = r.First.String() + "-" + r.Last.String()
	return nil
}

// likelyGateway returns the gateway of this host if it is in the provisioning network, otherwise "none".
func likelyGateway(s *setup) string {
	if _, gateway := defaultRoute(); s.host.Masked().Contains(gateway) {
		return gateway.String()
	}
	return noneAnswer
}

func setGateway(s *setup, answer string) error {
	if answer == noneAnswer {
		return nil
	}
	gateway, err := netip.ParseAddr(answer)
	if err != nil || !s.host.Masked().Contains(gateway) {
		return fmt.Errorf("%q is not an address in %s", answer, s.host.Masked())
	}
	s.Gateway = gateway.String()
	return nil
}

// likelyDNS returns the DNS servers of this host that other machines can use. With systemd-resolved,
// only the second file names them.
func likelyDNS(*setup) string {
	for _, file := range []string{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"} {
		var servers []string
		content, _ := os.ReadFile(file) // without the file, there is nothing to propose
		for line := range strings.Lines(string(content)) {
			if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "nameserver" && isDNS(fields[1]) {
				servers = append(servers, fields[1])
			}
		}
		if len(servers) > 0 {
			return strings.Join(servers[:min(2, len(servers))], ",")
		}
	}
	return noneAnswer
}

// isDNS reports whether DHCP can tell other machines of this DNS server.
func isDNS(text string) bool {
	a, err := netip.ParseAddr(text)
	return err == nil && a.Is4() && a.IsGlobalUnicast()
}

func setDNS(s *setup, answer string) error {
	s.DNS = strings.Fields(strings.ReplaceAll(unlessNone(answer), ",", " "))
	if len(s.DNS) > 2 || slices.ContainsFunc(s.DNS, func(server string) bool { return !isDNS(server) }) {
		return fmt.Errorf("%q is not one or two IPv4 addresses that other machines can reach", answer)
	}
	return nil
}

// defaultRoute returns the port and the gateway of this host's default route. They are empty if it has none.
func defaultRoute() (port string, gateway netip.Addr) {
	routes, _ := os.ReadFile("/proc/net/route")
	for line := range strings.Lines(string(routes)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || fields[1] != "00000000" {
			continue
		}
		if number, err := strconv.ParseUint(fields[2], 16, 32); err == nil {
			var address [4]byte
			binary.NativeEndian.PutUint32(address[:], uint32(number)) // the kernel prints it in the byte order of the processor
			gateway = netip.AddrFrom4(address)
		}
		return fields[0], gateway
	}
	return "", netip.Addr{}
}
