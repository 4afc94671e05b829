package render

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// DNSMasq describes a dnsmasq.conf.
type DNSMasq struct {
	// Interfaces are the ports in provisioning networks. If there are none, Address must be this
	// host's address there.
	Interfaces []string
	Address    netip.Addr
	// Subnets are the networks with addresses to lease. At least one is required.
	Subnets []Subnet
	// TFTPRoot is the folder for dnsmasq with the iPXE binaries and the script.
	TFTPRoot string
	// TFTPSinglePort answers from port 69. TFTPBlockSize limits the blocks, unless it is 0.
	TFTPSinglePort bool
	TFTPBlockSize  int
	// Script is the iPXE script, either as a file name below TFTPRoot or as an http:// URL.
	Script string
	// Authoritative refuses clients that ask for unknown addresses.
	Authoritative bool
	// Source is named in the first comment.
	Source string
}

// Subnet is one network with addresses to lease. A subnet without a range is left out.
type Subnet struct {
	CIDR        netip.Prefix
	First, Last netip.Addr
	Gateway     netip.Addr
	DNS         []netip.Addr
	Lease       time.Duration // 12 h if zero; dnsmasq needs at least 2 minutes
}

const (
	defaultLease  = 12 * time.Hour
	shortestLease = 2 * time.Minute
)

// bootFiles lists what a PXE ROM loads, by architecture (DHCP option 93, IANA). 9 is x86-64 in the
// numbering before the erratum of RFC 4578, which some firmware still uses. 22 is U-Boot.
var bootFiles = []struct {
	tag, file string
	codes     []int
}{
	{"bios", "undionly.kpxe", []int{0}},
	{"efi64", "snponly.efi", []int{7, 9}},
	{"arm64", "ipxe-arm64.efi", []int{11, 22}},
}

// word matches text that needs no quotes in a dnsmasq.conf.
var word = regexp.MustCompile(`^[A-Za-z0-9_./:@%~+?=&\[\]-]+$`)

// Render writes the configuration of a full DHCP and TFTP server. PXE ROMs get the iPXE binary for
// their architecture, and iPXE gets the script.
func (d DNSMasq) Render() (string, error) {
	if err := d.check(); err != nil {
		return "", err
	}
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# Written by `provision inventory render --format dnsmasq` from %s: do not edit.", comment(d.Source))
	line("")
	line("# DHCP and TFTP only; DNS is disabled.")
	line("port=0")
	for _, name := range d.Interfaces {
		line("interface=%s", name)
	}
	if len(d.Interfaces) == 0 {
		line("listen-address=%s", d.Address)
	}
	line("bind-dynamic") // with bind-interfaces and tftp-single-port, dnsmasq 2.90 fails to send its answers
	line("")
	line("# One lease per machine: firmware, iPXE and Talos send different client identifiers.")
	line("dhcp-ignore-clid")
	line("# Concurrent requests never get the same address (rhbz#1301659).")
	line("dhcp-sequential-ip")
	line("# The ping check blocks all other machines for 3 s each time.")
	line("no-ping")
	line("log-dhcp")
	if d.Authoritative {
		line("dhcp-authoritative")
	}
	d.subnets(line)
	line("")
	line("# iPXE identifies itself by option 175, some builds by user class only.")
	line("dhcp-match=set:ipxe,175")
	line("dhcp-userclass=set:ipxe,iPXE")
	for _, f := range bootFiles {
		for _, code := range f.codes {
			line("dhcp-match=set:%s,option:client-arch,%d", f.tag, code)
		}
	}
	line("")
	line("# PXE ROMs load iPXE, and iPXE loads the script. It need not wait 2 s for a ProxyDHCP server (175.176).")
	for _, f := range bootFiles {
		line("dhcp-boot=tag:!ipxe,tag:%s,%s", f.tag, f.file)
	}
	line("dhcp-boot=tag:ipxe,%s", d.Script)
	line("dhcp-option-force=tag:ipxe,encap:175,176,1b")
	line("")
	line("enable-tftp")
	line("tftp-root=%s", d.TFTPRoot)
	line("tftp-max=500")
	if d.TFTPSinglePort {
		line("tftp-single-port")
	}
	if d.TFTPBlockSize > 0 {
		const headers = 32 // of IPv4, UDP and TFTP
		line("tftp-mtu=%d", d.TFTPBlockSize+headers)
	}
	return b.String(), nil
}

// subnets writes the ranges with their options.
func (d DNSMasq) subnets(line func(string, ...any)) {
	leases := 0
	for i, s := range d.Subnets {
		if !s.First.IsValid() {
			continue
		}
		leases += size(s.First, s.Last)
		lease := s.Lease
		if lease == 0 {
			lease = defaultLease
		}
		line("")
		line("# %s", s.CIDR.Masked())
		line("dhcp-range=set:net%d,%s,%s,%s,%d", i, s.First, s.Last, mask(s.CIDR), int(lease.Seconds()))
		router := ""
		if s.Gateway.IsValid() {
			router = "," + s.Gateway.String()
		}
		// Without this empty option, dnsmasq would name itself as the router.
		line("dhcp-option=tag:net%d,option:router%s", i, router)
		servers := ""
		for _, server := range s.DNS {
			servers += "," + server.String()
		}
		line("dhcp-option=tag:net%d,option:dns-server%s", i, servers)
	}
	const standard = 1000 // the default limit of dnsmasq
	if leases > standard {
		line("")
		line("dhcp-lease-max=%d", leases)
	}
}

// size returns the number of IPv4 addresses from first to last.
func size(first, last netip.Addr) int {
	number := func(a netip.Addr) int {
		b := a.As4()
		return int(b[0])<<24 | int(b[1])<<16 | int(b[2])<<8 | int(b[3])
	}
	return number(last) - number(first) + 1
}

func mask(cidr netip.Prefix) string { return net.IP(net.CIDRMask(cidr.Bits(), 32)).String() }

func (d DNSMasq) check() error {
	switch {
	case len(d.Interfaces) == 0 && !d.Address.Is4():
		return errors.New("neither interface nor IPv4 address: set network.interface or network.address in provision.yaml")
	case slices.ContainsFunc(d.Interfaces, func(name string) bool { return !word.MatchString(name) }):
		return fmt.Errorf("interfaces %q cannot be written into a dnsmasq.conf: fix network.interface", d.Interfaces)
	case !word.MatchString(d.TFTPRoot) || !strings.HasPrefix(d.TFTPRoot, "/"):
		return fmt.Errorf("TFTP root %q is not an absolute path of plain characters: fix it", d.TFTPRoot)
	case !word.MatchString(d.Script):
		return fmt.Errorf("script %q has characters that are not allowed in dnsmasq.conf: specify a file name or an http:// URL", d.Script)
	}
	if u, err := url.Parse(d.Script); err != nil || u.User != nil {
		return errors.New("the script is not a file name or URL without credentials: fix it")
	}
	leasing := 0
	for _, s := range d.Subnets {
		if err := s.check(); err != nil {
			return err
		}
		if s.First.IsValid() {
			leasing++
		}
	}
	if leasing == 0 {
		return errors.New("no subnet has addresses to lease: specify dhcp.subnets with cidr and range in provision.yaml")
	}
	return nil
}

func (s Subnet) check() error {
	if !s.CIDR.IsValid() || !s.CIDR.Addr().Is4() {
		return fmt.Errorf("subnet %s is not an IPv4 network: fix its cidr", s.CIDR)
	}
	if s.First.IsValid() != s.Last.IsValid() || s.First.IsValid() && (!s.CIDR.Contains(s.First) || !s.CIDR.Contains(s.Last) || s.Last.Less(s.First)) {
		return fmt.Errorf("subnet %s: range %s-%s is not an ascending range inside it: fix the range", s.CIDR, s.First, s.Last)
	}
	if s.Lease != 0 && s.Lease < shortestLease {
		return fmt.Errorf("subnet %s: the minimum lease time of dnsmasq is 2 minutes: increase lease %s", s.CIDR, s.Lease)
	}
	return nil
}
