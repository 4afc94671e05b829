package talosnet

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// arguments is a kernel command line, split at white space.
type arguments []string

// values returns the value of every argument with this name.
func (a arguments) values(name string) []string {
	var all []string
	for _, arg := range a {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			all = append(all, value)
		}
	}
	return all
}

// applyCmdline reads every ip=, and the first bond= and vlan= (cmdline.go). One wrong field voids
// all of them, for example a time server that is a name.
func (s *Settings) applyCmdline(args arguments) error {
	ips, ipErr := parseAll(slices.DeleteFunc(args.values("ip"), func(v string) bool { return v == "dhcp" }), parseIP)
	bonds, bondErr := parseAll(first(args.values("bond")), parseBond)
	vlans, vlanErr := parseAll(first(args.values("vlan")), parseVLAN)
	if err := errors.Join(ipErr, bondErr, vlanErr); err != nil {
		return err
	}
	for _, bond := range bonds {
		s.bond(bond.name, bond.mode, bond.members).MTU = bond.mtu
	}
	for _, vlan := range vlans {
		s.vlan(nethelpers.VLANLinkName(vlan.parent, vlan.id), vlan.parent, vlan.id)
	}
	for i, ip := range ips {
		link := s.up(s.device(ip.device))
		link.DHCP = link.DHCP || ip.dhcp
		s.cmdlineDNS = append(s.cmdlineDNS, ip.dns...)
		if ip.address.IsValid() {
			link.assign(ip.address)
		}
		metric := network.DefaultRouteMetric + uint32(i)
		if ip.gateway.Is4() && !ip.address.Contains(ip.gateway) { // route_config.go does this for ip= only
			link.route(netip.PrefixFrom(ip.gateway, 32), netip.Addr{}, metric)
		}
		if ip.gateway.IsValid() {
			link.route(netip.Prefix{}, ip.gateway, metric)
		}
	}
	return nil
}

// device returns the link that the device of ip= means. Without one, it is the link whose name sorts
// first. Every version understands enx<MAC> here.
func (s *Settings) device(name string) string {
	if name == "" {
		return slices.MinFunc(s.Links, func(a, b *Link) int { return cmp.Compare(a.Name, b.Name) }).Name
	}
	for _, link := range s.Links {
		if link.Kind == "" && link.macName() == name {
			return link.Name
		}
	}
	return name
}

func first(values []string) []string { return values[:min(1, len(values))] }

func parseAll[T any](values []string, parse func(string) (T, error)) ([]T, error) {
	all := make([]T, 0, len(values))
	for _, value := range values {
		one, err := parse(value)
		if err != nil {
			return nil, fmt.Errorf("read the kernel argument with %q: %w", value, err)
		}
		all = append(all, one)
	}
	return all, nil
}

type ipArgument struct {
	device  string
	address netip.Prefix
	gateway netip.Addr
	dhcp    bool
	dns     []netip.Addr
}

// parseIP reads device:dhcp, or client:server:gateway:mask:hostname:device:autoconf:dns0:dns1:ntp0.
func parseIP(value string) (ip ipArgument, err error) {
	fields := splitIP(value)
	if len(fields) == 2 && fields[1] == "dhcp" {
		return ipArgument{device: fields[0], dhcp: true}, nil
	}
	const client, gateway, mask, device, autoconf, dns0, dns1, ntp = 0, 2, 3, 5, 6, 7, 8, 9
	fields = append(fields, make([]string, ntp)...)
	address := func(field int) netip.Addr {
		parsed, invalid := netip.ParseAddr(fields[field])
		if fields[field] != "" {
			err = errors.Join(err, invalid)
		}
		return parsed
	}
	own := address(client)
	bits, notANumber := strconv.Atoi(cmp.Or(fields[mask], strconv.Itoa(own.BitLen())))
	if notANumber != nil {
		bits, _ = net.IPMask(address(mask).AsSlice()).Size()
	}
	ip = ipArgument{device: fields[device], address: netip.PrefixFrom(own, bits), gateway: address(gateway), dhcp: fields[autoconf] == "dhcp"}
	ip.dns = slices.DeleteFunc([]netip.Addr{address(dns0), address(dns1)}, func(a netip.Addr) bool { return !a.IsValid() })
	address(ntp)
	return ip, err
}

// splitIP splits at colons outside the brackets of an IPv6 address.
func splitIP(value string) []string {
	var fields []string
	depth, start := 0, 0
	for i, char := range value {
		switch {
		case char == '[':
			depth++
		case char == ']':
			depth--
		case char == ':' && depth == 0:
			fields = append(fields, strings.Trim(value[start:i], "[]"))
			start = i + 1
		}
	}
	return append(fields, strings.Trim(value[start:], "[]"))
}

type bondArgument struct {
	name    string
	members []string
	mode    nethelpers.BondMode
	mtu     uint32
}

var bondOptions = strings.Fields(`mode arp_ip_target xmit_hash_policy lacp_rate arp_validate arp_all_targets primary
	primary_reselect fail_over_mac ad_select miimon updelay downdelay arp_interval resend_igmp min_links lp_interval
	packets_per_slave num_grat_arp num_unsol_na all_slaves_active use_carrier`)

// parseBond reads name:members:options:mtu.
func parseBond(value string) (bondArgument, error) {
	fields := strings.Split(value+":::", ":")
	mtu, err := strconv.ParseUint(cmp.Or(fields[3], "0"), 10, 32)
	if err != nil {
		return bondArgument{}, err
	}
	bond := bondArgument{name: fields[0], members: strings.Split(cmp.Or(fields[1], "eth0,eth1"), ","), mtu: uint32(mtu)}
	for option := range strings.SplitSeq(cmp.Or(fields[2], "mode=balance-rr"), ",") {
		name, setting, _ := strings.Cut(option, "=")
		if !slices.Contains(bondOptions, name) {
			return bondArgument{}, fmt.Errorf("unknown bond option: %s", name)
		}
		if name == "mode" {
			bond.mode, err = nethelpers.BondModeByName(setting)
		}
	}
	return bond, err
}

type vlanArgument struct {
	parent string
	id     uint16
}

// parseVLAN reads name:parent. Talos takes only the number from the name.
func parseVLAN(value string) (vlanArgument, error) {
	name, parent, hasParent := strings.Cut(value, ":")
	_, number, numbered := strings.Cut(name, ".")
	if !numbered {
		number, numbered = strings.CutPrefix(name, "vlan")
	}
	id, err := strconv.ParseUint(number, 10, 12)
	if !hasParent || !numbered || err != nil || id == 0 {
		return vlanArgument{}, errors.New("a VLAN has the form eth0.123:eth0, with a number from 1 to 4095")
	}
	return vlanArgument{parent, uint16(id)}, nil
}
