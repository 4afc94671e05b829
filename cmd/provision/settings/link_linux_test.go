package settings_test

import (
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/needs"
)

func TestAHostHasALinkUnlessAllItsInterfacesInTheProvisioningNetworkLostIt(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	ip := needs.Program(t, "ip")
	runtime.LockOSThread() // the thread stays locked, so it ends with the test, and its namespace with it
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		needs.Lacking(t, "a network namespace cannot be made: %v", err)
	}
	// The interface cut is switched on, but the other end of its cable is not.
	setup := exec.CommandContext(t.Context(), ip, "-batch", "-")
	setup.Stdin = strings.NewReader("link add cut type veth peer name far\naddress add 192.0.2.1/24 dev cut\nlink set cut up\nlink set lo up\n")
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, tt := range []struct {
		address, one string
		several      []string
		lost         bool
	}{
		{one: "lo"},
		{one: "cut", lost: true},
		{several: []string{"cut", "lo"}},
		{several: []string{"cut", "far"}, lost: true},
		{address: "127.0.0.1"},
		{address: "192.0.2.1", lost: true},
		{address: "192.0.2.9", lost: true}, // a virtual address that another controller has
		{address: "192.0.2.1", one: "lo"},
		{address: "198.51.100.1"}, // behind a router
		{},
	} {
		var c settings.File
		c.Network.Address, _ = netip.ParseAddr(tt.address)
		c.Network.Interface, c.Network.Interfaces = tt.one, tt.several
		if err := c.HasLink(); (err != nil) != tt.lost {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
