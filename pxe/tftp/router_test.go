package tftp

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu"
)

// inOwnNetwork runs the test again in a new network namespace, and returns true there. The server opens
// sockets on any thread, so its whole process must be inside.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	const mark = "PROVISION_TEST_OWN_NETWORK"
	needs.Root(t)
	needs.Program(t, "nft")
	if os.Getenv(mark) != "" {
		return true
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), mark+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// behindRouter returns a client that reaches this host through a router. The shell commands change that router
// ($R), the client's host ($C) or this one.
func behindRouter(t *testing.T, commands string) *client {
	t.Helper()
	var hosts [2]*qemu.Network
	for i := range hosts {
		host, err := qemu.NewNetwork(t.Context(), qemu.NetworkConfig{Addresses: []netip.Prefix{netip.MustParsePrefix("10.99.0.1/24")}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = host.Close() })
		hosts[i] = host
	}
	t.Cleanup(func() { _ = exec.CommandContext(context.Background(), "ip", "link", "del", "uplink").Run() })
	script := fmt.Sprintf(`R="ip netns exec %[1]s" C="ip netns exec %[2]s"
		ip link add uplink type veth peer name outer netns %[1]s
		ip link add inner netns %[1]s type veth peer name eth0 netns %[2]s
		up() { $1 ip address add $3/24 dev $2; $1 ip link set $2 up; }
		up "" uplink 10.1.0.2; up "$R" outer 10.1.0.1; up "$R" inner 10.2.0.1; up "$C" eth0 10.2.0.2
		ip route add default via 10.1.0.1; $C ip route add default via 10.2.0.1
		$R sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
		%[3]s`, hosts[0].Name(), hosts[1].Name(), commands)
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var c *client
	if err := hosts[1].Do(func() error {
		c = newClient(t, netip.AddrPortFrom(netip.MustParseAddr("10.1.0.2"), 69), "10.2.0.2")
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTransfersPassFirewallsNATAndTunnels(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	const (
		firewall = `$R nft 'table ip t { chain c { type filter hook forward priority 0; policy drop; ct state established accept; udp dport 69 accept; }; }'`
		nat      = `$R nft 'table ip t { chain c { type nat hook postrouting priority 100; oifname outer masquerade; }; }'`
		tunnel   = `$R ip link set inner mtu 1420
			$C nft 'table ip t { chain c { type filter hook prerouting priority -500; ip frag-off & 0x3fff != 0 drop; }; }'`
	)
	for name, tc := range map[string]struct {
		network          string
		ownPort          bool
		limit, wantBlock int
		wantDiagnosis    string
	}{
		"firewall":                  {network: firewall, wantBlock: 1468},
		"firewall and another port": {network: firewall, ownPort: true, wantDiagnosis: "firewall"},
		"NAT":                       {network: nat, wantBlock: 1468},
		"NAT and another port":      {network: nat, ownPort: true, wantDiagnosis: "firewall"},
		"tunnel":                    {network: tunnel, limit: 1388, wantBlock: 1388},
		"tunnel and full blocks":    {network: tunnel, wantBlock: 1468, wantDiagnosis: "tftp.blockSize"},
		"small MTU on this host":    {network: "ip link set uplink mtu 1450", wantBlock: 1418},
	} {
		t.Run(name, func(t *testing.T) {
			b := serve(t, func(o *Options) {
				o.Listen, o.SinglePort, o.BlockSize, o.Timeout = "0.0.0.0:69", !tc.ownPort, tc.limit, time.Minute
				if tc.wantDiagnosis != "" {
					o.Timeout = 150 * time.Millisecond
				}
			})
			c := behindRouter(t, tc.network)
			c.read("snponly.efi", "blksize", "1468", "tsize", "0")
			if tc.wantBlock != 0 {
				if got := c.options()["blksize"]; got != fmt.Sprint(tc.wantBlock) {
					t.Fatalf("blksize %s, want %d", got, tc.wantBlock)
				}
			}
			if tc.wantDiagnosis == "" {
				if !bytes.Equal(c.fetch("snponly.efi", tc.wantBlock), pattern(sizeSNP)) {
					t.Error("the file differs")
				}
				return
			}
			if tc.wantBlock != 0 {
				c.ack(0)
			}
			if got := b.transfer(t); !strings.Contains(got.Diagnosis, tc.wantDiagnosis) {
				t.Errorf("transfer %+v", got)
			}
			for op, _, err := c.receive(10 * time.Millisecond); err == nil; op, _, err = c.receive(10 * time.Millisecond) {
				if tc.ownPort || op == opData {
					t.Errorf("opcode %d has passed", op)
				}
			}
		})
	}
}
