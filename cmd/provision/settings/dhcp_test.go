package settings_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/pxe/dhcp"
)

func TestNetworkAndDHCPSettingsThatContradict(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ text, want string }{
		"proxy without a place": {"dhcp: {mode: proxy}\n", "interface or address"},
		"proxy with subnets":    {"network: {interface: eth1}\ndhcp:\n  mode: proxy\n  subnets:\n  - {cidr: 10.0.0.0/24, range: 10.0.0.9-10.0.0.10}\n", "dhcp.subnets: "},
		"both forms":            {"network: {interface: eth1, interfaces: [eth2]}\n", "interface or interfaces, not both"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := load(t, tc.text); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v lacks %q", err, tc.want)
			}
		})
	}
}

func load(t *testing.T, text string) (settings.File, error) {
	t.Helper()
	file := t.TempDir() + "/provision.yaml"
	writeFile(t, file, text)
	return settings.Load(file, settings.Overrides{})
}

func read(t *testing.T, text string) settings.File {
	t.Helper()
	c, err := load(t, text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Every DHCP setting of provision.yaml reaches the server, which accepts it.
func TestDHCPSettingsReachTheServer(t *testing.T) {
	t.Parallel()
	server := read(t, `
network: {interfaces: [eth1, eth2]}
dhcp:
  assertive: true
  authoritative: true
  unicast: true
  replyDelay: {"00:25:90": 2s}
  subnets:
  - {cidr: 10.0.0.0/24, range: 10.0.0.9-10.0.0.10}
`)
	proxy := read(t, "network: {address: 10.0.0.1}\ndhcp: {mode: proxy, bootListen: '0.0.0.0:4012'}\n")
	for name, tc := range map[string]struct {
		config settings.File
		want   dhcp.Options
	}{
		"server": {server, dhcp.Options{
			Listen: "0.0.0.0:67", RelayPort: 67, Interfaces: []string{"eth1", "eth2"}, Assertive: true, Authoritative: true, Unicast: true,
			ReplyDelay: map[string]time.Duration{"00:25:90": 2 * time.Second}, LeaseFile: "/var/lib/provision/leases",
			Subnets: []dhcp.Subnet{{
				CIDR: netip.MustParsePrefix("10.0.0.0/24"), First: netip.MustParseAddr("10.0.0.9"), Last: netip.MustParseAddr("10.0.0.10"),
			}},
		}},
		"proxy": {proxy, dhcp.Options{
			Mode: dhcp.ModeProxy, Listen: "0.0.0.0:67", BootListen: "0.0.0.0:4012", RelayPort: 67,
			ServerAddress: netip.MustParseAddr("10.0.0.1"), LeaseFile: "/var/lib/provision/leases",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := tc.config.DHCPOptions()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := dhcp.New(*got); err != nil {
				t.Errorf("the server refuses them: %v", err)
			}
			if diff := cmp.Diff(tc.want, *got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b }), cmp.Comparer(func(a, b netip.Prefix) bool { return a == b })); diff != "" {
				t.Errorf("options (-want +got):\n%s", diff)
			}
		})
	}
}
