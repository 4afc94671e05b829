package talosnet_test

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/e2e/internal/talosnet"
)

const (
	leased, static, tagged, nowhere = "10.40.0.200", "10.40.0.11", "10.40.120.11", "invalid IP"

	ip     = "ip=10.40.0.11::10.40.0.1:255.255.255.0:n:"
	vlanIP = "ip=10.40.120.11::10.40.120.1:24:n:"
	bond   = " bond=bond0:enp1s0f0np0,enx0cc47a5e1024:mode=802.3ad:9000 vlan=bond0.120:bond0"
)

var (
	host  = netip.MustParseAddr("10.40.0.2")
	cards = []talosnet.Card{
		{Name: "eno1", MAC: net.HardwareAddr{0x0c, 0xc4, 0x7a, 0x5e, 0x10, 0x20}},
		{Name: "enp1s0f0np0", MAC: net.HardwareAddr{0x0c, 0xc4, 0x7a, 0x5e, 0x10, 0x22}, Carrier: true},
		{Name: "enp1s0f1np1", MAC: net.HardwareAddr{0x0c, 0xc4, 0x7a, 0x5e, 0x10, 0x24}, Carrier: true},
	}
	trunk = talosnet.Port{Tagged: []uint16{120}}
	lacp  = talosnet.Port{Tagged: []uint16{120}, LACP: true}
)

// site has three equal ports. The second card has a lease.
func site(port talosnet.Port) talosnet.Site {
	ports := []talosnet.Port{port, port, port}
	ports[1].Lease = netip.MustParseAddr(leased)
	return talosnet.Site{
		Ports: ports, Nameservers: []netip.Addr{netip.MustParseAddr("10.40.0.53")},
		Gateways: map[uint16]netip.Prefix{0: netip.MustParsePrefix("10.40.0.1/24"), 120: netip.MustParsePrefix("10.40.120.1/24")},
	}
}

func configure(t *testing.T, version, cmdline, text string) *talosnet.Settings {
	t.Helper()
	var cfg config.Config
	var err error
	if text != "" {
		if cfg, err = configloader.NewFromBytes([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	settings, err := talosnet.Configure(cmp.Or(version, "v1.14.1"), cards, cmdline, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

func TestACommandLineDecidesWhereANodeAnswers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cmdline, want, version string
		port                   talosnet.Port
	}{
		"no argument":                    {want: leased},
		"DHCP on one card":               {cmdline: "ip=dhcp ip=enp1s0f0np0:dhcp", want: leased},
		"the card by its name":           {cmdline: ip + "enp1s0f0np0:off", want: static},
		"the card by its MAC":            {cmdline: ip + "enx0cc47a5e1022", want: static, version: "v1.8.0"},
		"no device is the empty bond":    {cmdline: ip, want: nowhere},
		"the card without a cable":       {cmdline: ip + "eno1", want: nowhere},
		"a card that does not exist":     {cmdline: ip + "eth1", want: leased},
		"the kernel's names":             {cmdline: ip + "eth1 net.ifnames=0", want: static},
		"a gateway outside of the mask":  {cmdline: "ip=10.40.0.11::10.40.0.1:::enp1s0f0np0", want: static},
		"IPv6 beside IPv4":               {cmdline: ip + "enp1s0f0np0 ip=[fd00::2]::[fd00::1]:64::eno1", want: static},
		"a time server by name":          {cmdline: ip + "enp1s0f0np0::::pool.ntp.org", want: leased},
		"a VLAN number that is too high": {cmdline: ip + "enp1s0f0np0 vlan=eno1.4096:eno1", want: leased},
		"an unknown bond option":         {cmdline: ip + "enp1s0f0np0 bond=bond0:eno1:speed=1", want: leased},
		"a VLAN by its long name":        {cmdline: vlanIP + "enp1s0f0np0.120 vlan=enp1s0f0np0.120:enp1s0f0np0", port: trunk, want: leased},
		"a VLAN by the name of Talos":    {cmdline: vlanIP + "enp1837f68.120 vlan=vlan0120:enp1s0f0np0", port: trunk, want: tagged},
		"a VLAN that the port lacks":     {cmdline: vlanIP + "bond0.120" + bond, want: nowhere},
		"a VLAN's address without a tag": {cmdline: vlanIP + "enp1s0f0np0", port: trunk, want: nowhere},
		"a VLAN on a bond":               {cmdline: vlanIP + "bond0.120" + bond, port: lacp, want: tagged},
		"a bond that speaks no LACP":     {cmdline: ip + "bond0 bond=bond0:enp1s0f0np0", port: lacp, want: nowhere},
		"a member by its MAC in 1.8":     {cmdline: ip + "bond0 bond=bond0:enx0cc47a5e1022", want: nowhere, version: "v1.8.0"},
		"LACP without fallback":          {port: lacp, want: nowhere},
		"LACP with fallback":             {port: talosnet.Port{LACP: true, Fallback: true}, want: leased},
	} {
		if got := site(tt.port).Connect(configure(t, tt.version, tt.cmdline, "")).Address(host); got.String() != tt.want {
			t.Errorf("%s: the node answers at %s, want %s", name, got, tt.want)
		}
	}
}

func TestAConfigDecidesWhereANodeAnswersAndWhetherItPulls(t *testing.T) {
	t.Parallel()
	device := func(text string) string {
		return "version: v1alpha1\nmachine: {network: {nameservers: [10.40.0.53], interfaces: [{" + text + "}]}}\n"
	}
	documents := func(all ...string) string {
		return "{apiVersion: v1alpha1, kind: " + strings.Join(all, "}\n---\n{apiVersion: v1alpha1, kind: ") + "}\n"
	}
	const (
		card    = `deviceSelector: {permanentAddr: "*:22"}, `
		address = "addresses: [10.40.0.11/24], routes: [{gateway: 10.40.0.1}]"
		vlans   = "interface: bond0, vlans: [{vlanId: 120, addresses: [10.40.120.11/24], routes: [{gateway: 10.40.120.1}]}]"
		alias   = `LinkAliasConfig, name: net0, selector: {match: 'mac(link.permanent_addr) == "0c:c4:7a:5e:10:22"'}`
		vlan    = "VLANConfig, vlanID: 120, addresses: [{address: 10.40.120.11/24}], routes: [{gateway: 10.40.120.1}], "
		dns     = "ResolverConfig, nameservers: [{address: 10.40.0.53}]"
		up      = "LinkConfig, name: net0"
	)
	for name, tt := range map[string]struct {
		config, want string
		pull         error
	}{
		"an address and a route":        {device(card + address), static, nil},
		"no route":                      {device(card + "addresses: [10.40.0.11/24]"), static, talosnet.ErrNoRoute},
		"a gateway that is no router":   {device(card + "addresses: [10.40.0.11/24], routes: [{gateway: 10.40.0.9}]"), static, talosnet.ErrNoRoute},
		"a gateway outside of the mask": {device(card + "addresses: [10.40.0.11/32], routes: [{gateway: 10.40.0.1}]"), nowhere, talosnet.ErrNoRoute},
		"a route to that gateway":       {device(card + "addresses: [10.40.0.11], routes: [{gateway: 10.40.0.1}, {network: 10.40.0.1/32}]"), static, nil},
		"a card that does not exist":    {device("interface: enp9s0, " + address), leased, nil},
		"a bond that is not defined":    {device(vlans), leased, nil},
		"a bond":                        {device(vlans + ", bond: {mode: 802.3ad, deviceSelectors: [{physical: true}]}"), tagged, nil},
		"documents for a bond":          {documents(alias, dns, vlan+"name: v, parent: b", "BondConfig, name: b, links: [net0], bondMode: 802.3ad"), tagged, nil},
		"no name server of the site":    {documents(alias, up, vlan+"name: v, parent: net0"), tagged, talosnet.ErrNoDNS},
		"a parent that stays down":      {documents(alias, vlan+"name: v, parent: net0"), nowhere, talosnet.ErrNoRoute},
		"a name that Linux refuses":     {documents(alias, up, vlan+"name: enp193s0f0np0.120, parent: net0"), nowhere, talosnet.ErrNoRoute},
		"a document for DHCP":           {documents(alias, "DHCPv4Config, name: net0"), leased, nil},
	} {
		connection := site(trunk).Connect(configure(t, "", "", tt.config))
		if got, pull := connection.Address(host), connection.Pull(); got.String() != tt.want || !errors.Is(pull, tt.pull) {
			t.Errorf("%s: the node answers at %s and pulls with %v, want %s and %v", name, got, pull, tt.want, tt.pull)
		}
	}
}

func TestMembersOfABondKeepOnlyTheirPermanentAddress(t *testing.T) {
	t.Parallel()
	want := []string{
		"eno1 0c:c4:7a:5e:10:20 (0c:c4:7a:5e:10:20) 1500 false",
		"enp1s0f0np0 0c:c4:7a:5e:10:22 (0c:c4:7a:5e:10:22) 9000 true",
		"enp1s0f1np1 0c:c4:7a:5e:10:22 (0c:c4:7a:5e:10:24) 9000 true",
		"bond0 0c:c4:7a:5e:10:22 () 9000 true",
		"bond0.120 0c:c4:7a:5e:10:22 () 9000 true",
	}
	got := make([]string, 0, len(want))
	for _, status := range configure(t, "", bond, "").Statuses() {
		s := status.TypedSpec()
		got = append(got, fmt.Sprintf("%s %s (%s) %d %t", status.Metadata().ID(), s.HardwareAddr, s.PermanentAddr, s.MTU, s.LinkState))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the links are %q, want %q", got, want)
	}
}

func FuzzCmdline(f *testing.F) {
	for _, seed := range []string{vlanIP + "bond0.120" + bond, "ip=[::1]:[:]]:", "vlan=a.1:", "bond=eno1:eno1,bond0", "ip=:::-1", "ip=1.1.1.1:::999"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, cmdline string) {
		settings := configure(t, "", cmdline, "")
		got, links := site(trunk).Connect(settings).Address(host), len(settings.Statuses())
		if settings.Ignored != nil && (got.String() != leased || links != len(cards)+1) {
			t.Errorf("%q is ignored, but the node has %d links and answers at %s", cmdline, links, got)
		}
	})
}
