package compare_test

import (
	"slices"
	"testing"

	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

func TestEveryEditOfALinkIsWatchedAndNamesTheNICsThatLoseDHCP(t *testing.T) {
	t.Parallel()
	hw := canonical.Hardware{Links: []canonical.Link{
		{Name: "eno1", Physical: true, Status: &networkpb.LinkStatusSpec{Driver: "igb", AltNames: []string{"enx1"}}},
		{Name: "eno2", Physical: true, Status: &networkpb.LinkStatusSpec{}},
	}}
	const (
		selected = "machine: network: {interfaces: [{deviceSelector: {driver: igb}, addresses: [10.0.0.2/24]}]}"
		address  = ", addresses: [{address: 10.0.0.2/24}]"
	)
	for _, tt := range []struct {
		before, after string
		want          []string
	}{
		{selected, "machine: network: {interfaces: [{interface: eno1, addresses: [10.0.0.2/24]}]}", []string{"machine.network.interfaces changed"}},
		{selected, "LinkConfig name: enx1" + address, []string{"DHCPv4Config[eno2] removed", "1 setting moves unchanged"}},
		{selected, "LinkConfig name: enx1" + address + " + DHCPv4Config name: eno2", []string{"2 settings move unchanged"}},
		{"LinkConfig name: enx1" + address, "LinkConfig name: enx1, mtu: 9000" + address, []string{"LinkConfig[enx1].mtu added"}},
		{"", "DHCPv4Config name: enx1", []string{"DHCPv4Config[enx1] added", "DHCPv4Config[eno2] removed"}},
		{"", "DummyLinkConfig name: d", []string{"DummyLinkConfig[d] added", "DHCPv4Config[eno1] removed", "DHCPv4Config[eno2] removed"}},
	} {
		d := configtest.Compare(t, written(t, tt.before).RunningWith(hw), written(t, tt.after))
		if got := compare.Describe(d.Keys); !slices.Equal(got, tt.want) || d.Quick || len(d.Observers[compare.ObserveAddresses]) == 0 {
			t.Errorf("%q to %q: %q, want %q; quick is %t, and the observers are %v", tt.before, tt.after, got, tt.want, d.Quick, d.Observers)
		}
	}
}
