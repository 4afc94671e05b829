package dhcp

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/talos-provision/provision/e2e/support/stopwatch"
)

// consecutive returns n addresses from the first one on.
func consecutive(first string, n int) []string {
	all := make([]string, n)
	for i, ip := 0, netip.MustParseAddr(first); i < n; i, ip = i+1, ip.Next() {
		all[i] = ip.String()
	}
	return all
}

// RFC 2131, sections 3.1 and 4.4.1: an address is probed before it is offered for the first time.
// The neighbour answers to ARP, like a printer with a fixed address. The machine behind a relay
// answers to ping.
func TestAnAddressThatAMachineHasIsNotOffered(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		uses   []string // addresses that are already in use
		relay  string
		wanted string
	}{
		"on the link":    {[]string{"10.98.0.100", "10.98.0.101"}, "", "10.98.0.102"},
		"behind a relay": {[]string{"10.20.0.100"}, "10.20.0.1", "10.20.0.101"},
		"nobody":         {nil, "", "10.98.0.100"},
		// A router that answers for every address proves nothing about any of them.
		"a router that answers for all":   {[]string{"10.98.0.100", "10.98.0.101", "10.98.0.102", "10.98.0.103", "10.98.0.104"}, "", "10.98.0.103"},
		"a firewall that answers for all": {consecutive("10.20.0.100", 12), "10.20.0.1", "10.20.0.108"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			l.setAddress("10.98.0.2/24")
			rom := l.socketIn("0.0.0.0:68")
			if tc.relay != "" {
				l.setAddress(tc.relay + "/24")
				l.run("ip", "-n", l.server, "route", "add", "10.20.0.0/24", "via", "10.98.0.2")
				rom = l.socketIn(tc.relay + ":67")
				rom.to = netip.MustParseAddrPort("10.98.0.1:67")
			}
			for _, ip := range tc.uses {
				l.setAddress(ip + "/24")
			}
			l.serve(wireOptions{})
			elapsed := stopwatch.Start(t)
			offer, _ := rom.exchange(packet{flags: 0x8000, giaddr: tc.relay, options: with(discover, uefi())})
			wantType(t, offer, dhcpv4.MessageTypeOffer)
			if got := offer.YourIPAddr.String(); got != tc.wanted {
				t.Errorf("offered %s, want %s", got, tc.wanted)
			}
			if took := elapsed(); took > 4*time.Second { // PXE 2.1
				t.Errorf("the offer came after %s, when PXE firmware has given up on it", took)
			}
			for _, ip := range tc.uses[:min(len(tc.uses), mostOfOne)] {
				select {
				case p := <-l.problems:
					if p.Kind != AddressInUse || p.IP.String() != ip || !strings.Contains(p.Message, "without a lease") {
						t.Errorf("problem %+v, want that %s is in use", p, ip)
					}
				case <-time.After(20 * time.Second):
					t.Fatalf("nobody is told that %s is in use", ip)
				}
			}
		})
	}
}
