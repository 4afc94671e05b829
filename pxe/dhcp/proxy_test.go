package dhcp

import (
	"net/netip"
	"testing"
)

func TestTheBootPortIsSilentInANetworkThatIsNotConfigured(t *testing.T) {
	t.Parallel()
	for _, r := range []*rig{newRig(t), newRig(t, func(o *Options) { o.Mode, o.Subnets = ModeProxy, nil })} {
		for network, want := range map[string]bool{"10.0.0.": true, "10.77.0.": false} {
			q, err := parseRequest(packet{ciaddr: network + "57", options: with(request, uefi())}.bytes())
			if err != nil {
				t.Fatal(err)
			}
			q.Link = Link{Index: 2, Addresses: []netip.Prefix{netip.MustParsePrefix(network + "1/24")}}
			q.Destination, q.Source, q.BootPort = netip.MustParseAddr(network+"1"), netip.MustParseAddrPort(network+"57:4011"), true
			if d := r.decide(q, r.now()); (d.Reply != nil) != want {
				t.Errorf("mode %v in %s0: %+v", r.options.Mode, network, d)
			}
		}
	}
}
