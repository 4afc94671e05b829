package doctor

import (
	"context"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu"
)

func TestASocketThatTheKernelHasSkippedIsLookedUpAgain(t *testing.T) {
	t.Parallel()
	conn, err := (&net.ListenConfig{}).ListenPacket(t.Context(), "udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	port := Port{Service: "ProxyDHCP", Network: "udp", Listen: netip.MustParseAddrPort(conn.LocalAddr().String())}
	for skipped, want := range map[int]Result{2: OK, socketReads: Fail} {
		h := newHost(Options{})
		h.proc = procWith(t, "udp", "00000000:0000", "07", "provision")
		h.sockets = func(string, string) []socket {
			if skipped--; skipped >= 0 {
				return nil
			}
			return []socket{{local: port.Listen, inode: "987654"}}
		}
		if f := h.checkPort(t.Context(), port); f.Result != want || !strings.Contains(f.Message, "in use by") {
			t.Errorf("found %+v, want %s", f, want)
		}
	}
}

func failBind(err error) func(context.Context, Port, string) error {
	return func(context.Context, Port, string) error { return err }
}

var dhcpPort = Port{Service: "DHCP", Network: "udp", Listen: netip.MustParseAddrPort("0.0.0.0:67")}

func TestAUserWhoMayNotBindIsNotToldToStopAServerOfAnotherInterface(t *testing.T) {
	t.Parallel()
	h := newHost(Options{Interfaces: []string{"br0"}})
	h.proc = procWith(t, "udp", "00000000:0043", "07", "dnsmasq")
	h.bind = failBind(syscall.EACCES)
	got := h.checkPort(t.Context(), dhcpPort)
	if want := judgeBind(got.Subject, dhcpPort, syscall.EACCES); got != want {
		t.Errorf("found %+v, want %+v", got, want)
	}
}

func TestOurDaemonIsRecognisedBesideAServerOfAnotherInterface(t *testing.T) {
	t.Parallel()
	holders := []portHolder{{process: process{name: "dnsmasq"}, visible: true}, {process: process{name: ourName}, visible: true}}
	if f := newHost(Options{}).judgeHolders("DHCP", dhcpPort, holders); f.Result != OK {
		t.Errorf("found %+v", f)
	}
}

// dnsmasq has the options that libvirt gives it for its default network.
func TestADHCPServerOfThisHostCountsOnlyOnItsOwnInterface(t *testing.T) {
	t.Parallel()
	program := needs.Program(t, "dnsmasq")
	network := boot(t, "10.98.0.1/24")
	ip(t, "-n", network.Name(), "link", "add", "virbr0", "up", "type", "bridge")
	ip(t, "-n", network.Name(), "address", "add", "192.168.122.1/24", "dev", "virbr0")
	dnsmasq := exec.CommandContext(t.Context(), "ip", "netns", "exec", network.Name(), program, "--keep-in-foreground", "--conf-file=/dev/null", "--user=root", "--group=root",
		"--pid-file=", "--port=0", "--interface=virbr0", "--except-interface=lo", "--bind-dynamic", "--no-ping",
		"--dhcp-range=192.168.122.2,192.168.122.254", "--dhcp-leasefile="+filepath.Join(t.TempDir(), "leases"), "--log-facility=-")
	if _, err := network.Start(dnsmasq); err != nil {
		t.Fatal(err)
	}
	inNetwork := func(look func(*host) Finding, links ...string) (found Finding) {
		h := newHost(Options{Interfaces: links, Mode: ModeProxy, ProbeTime: 500 * time.Millisecond})
		h.sockets = func(_, network string) []socket { return sockets("/proc/thread-self", network) }
		err := network.Do(func() error {
			found = look(h)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	leases := func(h *host) Finding { return eachLink(checkDHCP)(t.Context(), h)[0] }
	port := func(h *host) Finding { return h.checkPort(t.Context(), dhcpPort) }

	var found Finding
	for deadline := time.Now().Add(30 * time.Second); found.Result != OK && time.Now().Before(deadline); {
		found = inNetwork(leases, "virbr0") // dnsmasq may still be starting
	}
	if !strings.Contains(found.Message, "192.168.122.1") {
		t.Errorf("its leases are not seen: %+v", found)
	}
	if f := inNetwork(leases, qemu.Bridge); f.Result != Fail {
		t.Errorf("it leases nothing on another bridge: %+v", f)
	}
	if f := inNetwork(port, qemu.Bridge); f.Result != OK {
		t.Errorf("the port is free on another bridge: %+v", f)
	}
	for _, links := range [][]string{nil, {"virbr0"}, {qemu.Bridge, "virbr0"}} {
		if f := inNetwork(port, links...); f.Result != Fail || !strings.Contains(f.Message, "dnsmasq") {
			t.Errorf("on %v, dnsmasq has the port: %+v", links, f)
		}
	}
}
