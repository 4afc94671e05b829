package doctor

import (
	"net"
	"net/netip"
	"strings"
	"testing"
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
