package dhcp

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestTheServerAddressIsOneOfThisHost(t *testing.T) {
	t.Parallel()
	const nobodys = "192.0.2.9"                                      // RFC 5737 reserves it for documentation, so no host has it
	direct := []Subnet{{CIDR: netip.MustParsePrefix("127.0.0.0/8")}} // lo has 127.0.0.1
	relayed := []Subnet{{CIDR: netip.MustParsePrefix("198.51.100.0/24")}}
	for name, tc := range map[string]struct {
		options Options
		server  string
		want    string // "" is no error
	}{
		"nobody's, on a network of ours":            {Options{Interface: "lo", Subnets: direct}, nobodys, "192.0.2.9, which is not an address of this host: lo has 127.0.0.1"},
		"nobody's, beside another server":           {Options{Mode: ModeProxy}, nobodys, "it has 127.0.0.1"},
		"translated, where all clients are relayed": {Options{Subnets: relayed}, nobodys, ""},
		"ours": {Options{Interface: "lo", Subnets: direct}, "127.0.0.1", ""},
		"any of loopback, all of which is this host": {Options{Subnets: direct}, "127.8.0.1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tc.options.ServerAddress = netip.MustParseAddr(tc.server)
			err := tc.options.LacksServerAddress()
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v, want %q", err, tc.want)
			}
		})
	}
}

func TestAServerAddressThatLeavesTheHostIsToldOf(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.run("ip", "-n", l.server, "addr", "add", "10.98.0.2/24", "dev", labInterface)
	l.serve(wireOptions{ServerAddress: netip.MustParseAddr("10.98.0.2")})
	l.run("ip", "-n", l.server, "addr", "del", "10.98.0.2/24", "dev", labInterface)
	select {
	case p := <-l.problems:
		if p.Kind != ServerAddressGone || p.IP.String() != "10.98.0.2" || !strings.Contains(p.Message, "10.98.0.1") {
			t.Errorf("problem %+v", p)
		}
	case <-time.After(20 * time.Second):
		t.Error("nobody was told that the address is gone")
	}
}
