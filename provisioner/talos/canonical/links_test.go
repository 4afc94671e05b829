package canonical

import (
	"net"
	"slices"
	"testing"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
)

func card(name string, last byte, driver string) Link {
	mac := net.HardwareAddr{0x0c, 0xc4, 0x7a, 0, 0, last}
	status := &networkpb.LinkStatusSpec{HardwareAddr: mac, PermanentAddr: mac, Driver: driver, AltNames: []string{"enx0cc47a00000" + string('0'+last)}}
	return Link{Name: name, Physical: true, Status: status}
}

// server has two NICs, whose names and MACs are in opposite order, a system disk and two equal data disks.
func server() Hardware {
	return Hardware{
		Links: []Link{card("eno1", 2, "igb"), card("eno2", 1, "igb"), {Name: "lo", Status: &networkpb.LinkStatusSpec{}}},
		Disks: []*blockpb.DiskSpec{
			{DevPath: "/dev/loop0", Size: 1 << 20, Readonly: true},
			{DevPath: "/dev/nvme0n1", Model: "SYS", Serial: "S1", Transport: "nvme", Size: 1 << 38, Symlinks: []string{"/dev/disk/by-id/nvme-S1"}},
			{DevPath: "/dev/sda", Model: "DATA", Serial: "D1", Transport: "sata", Size: 1 << 42, Symlinks: []string{"/dev/disk/by-id/ata-D1"}},
			{DevPath: "/dev/sdb", Model: "DATA", Serial: "D2", Transport: "sata", Size: 1 << 42},
			{DevPath: "/dev/sdc", Model: "WHOLE", Serial: "D3", Transport: "sata", Size: 1 << 42},
		},
		SystemDisk: "/dev/nvme0n1",
		Volumes: []*blockpb.DiscoveredVolumeSpec{
			{DevPath: "/dev/sda", Name: "gpt"},
			{DevPath: "/dev/sda1", ParentDevPath: "/dev/sda", PartitionIndex: 1, Name: "xfs", Uuid: "a1"},
			{DevPath: "/dev/sdb1", ParentDevPath: "/dev/sdb", PartitionIndex: 1, Name: "xfs", PartitionLabel: "u-data"},
			{DevPath: "/dev/sdb2", ParentDevPath: "/dev/sdb", PartitionIndex: 2, Name: "luks", PartitionLabel: "u-safe"},
			{DevPath: "/dev/sdc", Name: "xfs"},
		},
	}
}

// hardwareCase has the settings that differ without hardware, and those that differ on it.
type hardwareCase struct{ before, after, unknown, known string }

func checkOn(t *testing.T, hw Hardware, cases []hardwareCase) {
	t.Helper()
	for _, tt := range cases {
		checkDiffs(t, []diffCase{{tt.before, tt.after, tt.unknown}})
		before, errBefore := Of(configOf(tt.before), hw)
		after, errAfter := Of(configOf(tt.after), hw)
		if got := changedSettings(before, after); errBefore != nil || errAfter != nil || got != tt.known {
			t.Errorf("%q to %q on the hardware: %q (%v, %v), want %q", tt.before, tt.after, got, errBefore, errAfter, tt.known)
		}
		blind := Diff(mustForm(t, configOf(tt.before)), mustForm(t, configOf(tt.after)))
		if len(Diff(before, after)) < len(blind) && !slices.ContainsFunc(blind, Change.NeedsHardware) {
			t.Errorf("%q to %q: no change asks for the hardware", tt.before, tt.after)
		}
	}
}

func interfaces(list string) string { return "machine: network: {interfaces: [" + list + "]}" }

const defaultDHCP = "DHCPv4Config[other NICs]"

func TestBothFormsOfALinkAreEqual(t *testing.T) {
	t.Parallel()
	const (
		off = " + DummyLinkConfig name: d" // turns default DHCP off on both sides
		key = "privateKey: k, listenPort: 1, peers: [{publicKey: p, endpoint: '10.0.0.9:1', allowedIPs: [10.1.0.0/16], persistentKeepaliveInterval: 5s}]"
	)
	for _, tt := range []diffCase{
		{
			before: "{interface: a, mtu: 9000, addresses: [10.0.0.2/24, 'fd00::2'], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.1}, {gateway: 'fd00::1', metric: 5}], vip: {ip: 10.0.0.3}}",
			after: "LinkConfig name: a, up: true, mtu: 9000, addresses: [{address: 'fd00::2/128'}, {address: 10.0.0.2/24}], " +
				"routes: [{destination: '::/0', gateway: 'fd00::1', metric: 5}, {gateway: 10.0.0.1, metric: 1024}] + Layer2VIPConfig name: 10.0.0.3, link: a",
		},
		{before: "{interface: a, cidr: 10.0.0.2/24}, {interface: a, mtu: 9000}", after: "LinkConfig name: a, mtu: 9000, addresses: [{address: 10.0.0.2/24}]"},
		{before: "{interface: a, dhcp: true}", after: "DHCPv4Config name: a, clientIdentifier: none"},
		{before: "{interface: a, dhcp: true}", after: "DHCPv4Config name: a, clientIdentifier: mac", want: "DHCPv4Config[a].clientIdentifier"},
		{
			before: "{interface: a, dhcp: true, dhcpOptions: {ipv4: false, ipv6: true, routeMetric: 7, duidv6: '00030001aabbccddeeff'}}",
			after:  "DHCPv6Config name: a, routeMetric: 7, clientIdentifier: duid, duidRaw: '00:03:00:01:aa:bb:cc:dd:ee:ff'",
		},
		{
			before: "{interface: b, bond: {interfaces: [x, z], mode: 802.3ad, miimon: 100, lacpRate: fast}, vlans: [{vlanId: 5, mtu: 1400, addresses: [10.0.0.2/24]}]}",
			after: "BondConfig name: b, links: [x, z], bondMode: 802.3ad, miimon: 100, updelay: 0, lacpRate: fast, xmitHashPolicy: layer2, adActorSysPrio: 65535 + " +
				"LinkConfig name: x + VLANConfig name: b.5, parent: b, vlanID: 5, vlanMode: 802.1q, mtu: 1400, addresses: [{address: 10.0.0.2/24}]",
		},
		{before: "{interface: b, bond: {interfaces: [x, z], mode: active-backup}}", after: "BondConfig name: b, links: [z, x], bondMode: active-backup", want: "BondConfig[b].links"},
		{before: "{interface: a, vlans: [{vlanId: 5}]}", after: "VLANConfig name: a.5, parent: a, vlanID: 5", want: "LinkConfig[a]"},
		{before: "{interface: b, bridge: {interfaces: [x, z]}}", after: "BridgeConfig name: b, links: [z, x], stp: {enabled: true}"},
		{before: "{interface: b, bridge: {interfaces: [x]}}", after: "BridgeConfig name: b, links: [x]", want: "BridgeConfig[b].stp.enabled"},
		{before: "{interface: w, wireguard: {" + key + "}}", after: "WireguardConfig name: w, " + key},
		{before: "{interface: e, dummy: true, addresses: [10.0.0.2]}", after: "DummyLinkConfig name: e, addresses: [{address: 10.0.0.2/32}]"},
		{before: "{interface: a}", after: "LinkConfig name: a, up: false", want: "LinkConfig[a].up"},
	} {
		checkDiffs(t, []diffCase{{interfaces(tt.before) + off, tt.after + off, tt.want}})
	}
}

func TestI14EveryKeyOfADeviceIsCompared(t *testing.T) {
	t.Parallel()
	in := func(format [2]string, keys ...string) []string {
		return each(keys, func(key string) string { return format[0] + key + format[1] })
	}
	addressed := slices.Concat(
		[]string{"mtu: 1400", "addresses: [10.0.0.2/24]", "addresses: [10.0.0.2]", "addresses: [10.0.0.2/32, 10.0.0.3/32]", "addresses: [junk]", "dhcp: true"},
		in([2]string{"dhcp: true, dhcpOptions: {", "}"}, "routeMetric: 1", "ipv6: true", "ipv6: true, ipv4: false", "ipv6: true, duidv6: '00030001aabbccddeeff'"),
		in([2]string{"routes: [{gateway: 10.0.0.1, ", "}]"}, "", "network: 10.1.0.0/16", "source: 10.0.0.2", "metric: 1", "mtu: 1400"),
		in([2]string{"vip: {ip: 10.0.0.3, ", "}"}, "", "hcloud: {apiToken: a}", "hcloud: {apiToken: b}", "equinixMetal: {apiToken: a}"),
	)
	variants := slices.Concat(
		[]string{"", "ignore: true", "dummy: true", "bridgePort: {master: b}", "vlans: [{vlanId: 6}]"}, addressed,
		in([2]string{"vlans: [{vlanId: 5, ", "}]"}, append(addressed, "")...),
		in([2]string{"bridge: {interfaces: [x], ", "}"}, "", "stp: {enabled: false}", "vlan: {vlanFiltering: true}"),
		in([2]string{"bond: {interfaces: [x], mode: balance-tlb, ", "}"}, "", "xmitHashPolicy: layer3+4", "lacpRate: fast", "arpValidate: all", "arpAllTargets: all",
			"primary: x", "primaryReselect: better", "failOverMac: active", "adSelect: count", "miimon: 2", "updelay: 2", "downdelay: 2", "arpInterval: 2", "resendIgmp: 2",
			"minLinks: 2", "lpInterval: 2", "packetsPerSlave: 2", "numPeerNotif: 2", "tlbDynamicLb: 1", "allSlavesActive: 1", "adActorSysPrio: 2", "adUserPortKey: 2",
			"peerNotifyDelay: 2", "deviceSelectors: [{driver: igb}]", "deviceSelectors: [{driver: ice}]"),
		in([2]string{"wireguard: {", "}"}, "privateKey: a", "privateKey: b", "listenPort: 1", "firewallMark: 1"),
		in([2]string{"wireguard: {peers: [{publicKey: a, ", "}]}"}, "", "endpoint: '10.0.0.1:1'", "endpoint: 'a.example:1'", "endpoint: 'b.example:1'", "allowedIPs: [10.0.0.0/8]", "persistentKeepaliveInterval: 1s"),
	)
	for _, hw := range []Hardware{{}, server()} {
		forms := each(variants, func(keys string) Form {
			form, err := Of(configOf(interfaces("{interface: eno1, "+keys+"}")), hw)
			if err != nil {
				t.Fatalf("%s: %v", keys, err)
			}
			return form
		})
		for i := range forms {
			for j := range i {
				if len(Diff(forms[i], forms[j])) == 0 {
					t.Errorf("%q equals %q", variants[i], variants[j])
				}
			}
		}
	}
}

func TestSelectorsAndAliasesAreEvaluatedOnTheLinks(t *testing.T) {
	t.Parallel()
	const (
		byMAC    = "{deviceSelector: {permanentAddr: '0c:c4:7a:00:00:02'}, mtu: 9000}"
		selected = "LinkAliasConfig[deviceSelector#1] LinkConfig[deviceSelector#1]"
		alias    = `LinkAliasConfig name: up0, selector: {match: 'mac(link.permanent_addr) == "0c:c4:7a:00:00:02"'}`
		pattern  = `LinkAliasConfig name: net%d, selector: {match: 'link.driver == "igb"'}`
		bond     = "{interface: b, bond: {mode: active-backup, "
	)
	checkOn(t, server(), []hardwareCase{
		{interfaces(byMAC), interfaces("{interface: eno1, mtu: 9000}"), selected + " LinkConfig[eno1]", ""},
		{interfaces(byMAC), interfaces("{interface: eno2, mtu: 9000}"), selected + " LinkConfig[eno2]", "DHCPv4Config[eno1] DHCPv4Config[eno2] LinkConfig[eno1] LinkConfig[eno2]"},
		{interfaces(byMAC), "LinkConfig name: enx0cc47a000002, mtu: 9000", defaultDHCP + " " + selected + " LinkConfig[enx0cc47a000002]", "DHCPv4Config[eno2]"},
		{interfaces(byMAC), "LinkConfig name: eno1, mtu: 9000 + DHCPv4Config name: eno2", "DHCPv4Config[eno2] " + defaultDHCP + " " + selected + " LinkConfig[eno1]", ""},
		{"LinkConfig name: eno1", "LinkConfig name: up0 + " + alias, "LinkAliasConfig[up0] LinkConfig[eno1] LinkConfig[up0]", ""},
		{"LinkConfig name: eno1", "LinkConfig name: net1 + " + pattern, "LinkAliasConfig[net%d] LinkConfig[eno1] LinkConfig[net1]", ""},
		{
			"LinkConfig name: eno1", `LinkConfig name: up0 + LinkAliasConfig name: up0, selector: {match: 'link.driver == "igb"'}`, // Talos skips an ambiguous alias
			"LinkAliasConfig[up0] LinkConfig[eno1] LinkConfig[up0]", "LinkAliasConfig[up0] LinkConfig[eno1] LinkConfig[up0]",
		},
		{
			"LinkConfig name: up0 + EthernetConfig name: up0 + " + alias, "LinkConfig name: eno1 + EthernetConfig name: up0",
			"LinkAliasConfig[up0] LinkConfig[eno1] LinkConfig[up0]", "LinkAliasConfig[up0]",
		},
		{interfaces(bond + "deviceSelectors: [{driver: 'ig*'}]}}"), interfaces(bond + "interfaces: [eno1, eno2]}}"), "BondConfig[b].links LinkAliasConfig[deviceSelector#1/1]", ""},
		{interfaces("{deviceSelector: {driver: ice}}"), interfaces("{deviceSelector: {driver: bnxt}}"), "LinkAliasConfig[deviceSelector#1].deviceSelector.driver", "LinkAliasConfig[deviceSelector#1].deviceSelector.driver"},
	})
}

func TestDefaultDHCPIsASetting(t *testing.T) {
	t.Parallel()
	const both = "DHCPv4Config name: eno1 + DHCPv4Config name: eno2"
	const blind = "DHCPv4Config[eno1] DHCPv4Config[eno2] " + defaultDHCP
	checkOn(t, server(), []hardwareCase{
		{"", both, blind, ""},
		{"", "DummyLinkConfig name: d", defaultDHCP + " DummyLinkConfig[d]", "DHCPv4Config[eno1] DHCPv4Config[eno2] DummyLinkConfig[d]"},
		{"", "Layer2VIPConfig name: 10.0.0.3, link: eno1", "Layer2VIPConfig[10.0.0.3]", "Layer2VIPConfig[10.0.0.3]"},
	})
	static := server()
	static.Links[0].Preconfigured = true
	checkOn(t, static, []hardwareCase{{"", both, blind, "DHCPv4Config[eno1] " + defaultDHCP}})
}
