package qemu

import (
	"bufio"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu/image"
	"github.com/talos-provision/provision/pxe/httpboot"
	"github.com/talos-provision/provision/pxe/ipxe"
)

// The iPXE for arm64 drives all ports. Each is in one of QEMU's own networks with DHCP, and only the
// second reaches the server, which refuses the first round of requests.
func TestRealIPXETriesEveryPortUntilItIsSentToTheDisk(t *testing.T) {
	t.Parallel()
	need(t)
	code, _, err := ARM64.files()
	if err != nil {
		needs.Lacking(t, "%v", err)
	}
	ctx, dir := testContext(t), t.TempDir()
	copyInto(ctx, t, dir, filepath.Join(image.FromEnvironment(os.Getenv).IPXEDir(), ipxe.ARM64))
	script := strings.NewReplacer("sleep 13", "sleep 0", "10000", "2000").Replace(httpboot.Autoexec("http://10.0.2.2:8080"))
	if err := os.WriteFile(filepath.Join(dir, ipxe.Autoexec), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	network := newTestNetwork(ctx, t, NetworkConfig{})
	listener, err := network.Listen(ctx, "tcp", "127.0.0.1:8080") // 10.0.2.2 for the machine
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan httpboot.Request, 100)
	handler := httpboot.New(httpboot.Options{OnScript: func(r httpboot.Request, _ httpboot.Answer) { asked <- r }})
	var requests atomic.Int32
	server := &http.Server{ReadHeaderTimeout: bootTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		handler.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(listener) }()
	defer func() { _ = server.Close() }()

	cmd := network.Command(ctx, needs.Program(t, ARM64.program()),
		"-accel", "tcg", "-machine", "virt", "-cpu", "cortex-a57", "-m", "256", "-nodefaults", "-display", "none", "-serial", "stdio",
		"-drive", "if=pflash,format=raw,readonly=on,file="+code, "-device", "virtio-rng-pci", "-boot", "menu=on,splash-time=0",
		"-netdev", "user,id=other,ipv6=off,net=10.0.9.0/24", "-device", "virtio-net-pci,netdev=other,romfile=,mac=52:54:00:00:00:01",
		"-netdev", "user,id=ours,ipv6=off,bootfile="+ipxe.ARM64+",tftp="+escape(dir),
		"-device", "virtio-net-pci,netdev=ours,romfile=,mac=52:54:00:00:00:02,bootindex=1")
	console, err := cmd.StdoutPipe()
	if cmd.Stderr = cmd.Stdout; err == nil {
		_, err = network.Start(cmd)
	}
	if err != nil {
		t.Fatal(err)
	}
	returned := false
	for lines := bufio.NewScanner(console); !returned && lines.Scan(); {
		t.Logf("%q", lines.Text())
		returned = strings.Contains(lines.Text(), "BdsDxe: failed to start")
	}
	if !returned || len(asked) != 1 {
		t.Fatalf("back in the firmware: %v, after %d answers; want one", returned, len(asked))
	}
	if r := <-asked; strings.Join(r.Facts.MACs, " ") != "52-54-00-00-00-02" || len(r.NICs) != 2 {
		t.Errorf("the request names %v of %v, want the second of two ports", r.Facts.MACs, r.NICs)
	}
}
