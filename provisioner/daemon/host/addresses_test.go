package host_test

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// A node boots at the address that it will have, unless two nodes claim it.
func TestReservationsComeFromTheInventory(t *testing.T) {
	t.Parallel()
	nodes := []inventory.Node{
		{Name: "a", IP: "10.0.0.5", MACs: []string{"52:54:00:00:00:01", "52:54:00:00:00:02"}},
		{Name: "no MAC", IP: "10.0.0.6"},
		{Name: "elsewhere", IP: "10.9.0.5", MACs: []string{"52:54:00:00:00:03"}},
		{Name: "twin 1", IP: "10.0.0.7", MACs: []string{"52:54:00:00:00:04"}},
		{Name: "twin 2", IP: "10.0.0.7", MACs: []string{"52:54:00:00:00:05"}},
		{Name: "no IP", MACs: []string{"52:54:00:00:00:06"}},
		{Name: "b", IP: "10.0.0.8", MACs: []string{"52-54-00-00-00-07"}},
	}
	got := host.Reservations([]dhcp.Subnet{{CIDR: netip.MustParsePrefix("10.0.0.0/24")}}, nodes, slog.New(slog.DiscardHandler))
	want := map[string]netip.Addr{"52:54:00:00:00:01": netip.MustParseAddr("10.0.0.5"), "52:54:00:00:00:07": netip.MustParseAddr("10.0.0.8")}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("reservations (-want +got):\n%s", diff)
	}
}
