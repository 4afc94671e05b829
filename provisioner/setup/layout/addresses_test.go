package layout

import (
	"net/netip"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/pxe/dhcp"
)

func TestTheProposedRangeHasRoomForLaterNodes(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ network, firstLease, neighbour, want string }{
		"an empty network":       {network: "192.0.2.0/24", want: "192.0.2.11-192.0.2.62"},
		"up to the broadcast":    {network: "192.0.2.0/27", want: "192.0.2.11-192.0.2.30"},
		"up to the DHCP range":   {network: "192.0.2.0/24", firstLease: "192.0.2.20", want: "192.0.2.11-192.0.2.19"},
		"no room before DHCP":    {network: "192.0.2.0/24", firstLease: "192.0.2.13", want: "192.0.2.11-192.0.2.12"},
		"after the DHCP range":   {network: "192.0.2.0/24", firstLease: "192.0.2.5", want: "192.0.2.41-192.0.2.92"},
		"up to another cluster":  {network: "192.0.2.0/24", neighbour: "192.0.2.31", want: "192.0.2.11-192.0.2.30"},
		"a network that is full": {network: "192.0.2.0/29"},
	} {
		subnet := dhcp.Subnet{CIDR: netip.MustParsePrefix(tt.network)}
		if tt.firstLease != "" {
			subnet.First, subnet.Last = address(tt.firstLease), address("192.0.2.40")
		}
		tree := &inventory.Tree{Nodes: []inventory.Node{
			{Cluster: "prod", Name: "n-1", Install: true},
			{Cluster: "prod", Name: "n-2", Install: true},
			{Cluster: "test", Name: "n-3", IP: tt.neighbour},
		}}
		got := New(tree, "prod", nil).LikelyPool(Site{Subnets: []dhcp.Subnet{subnet}})
		if got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}
