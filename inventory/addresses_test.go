package inventory_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAnAddressHasOneOwnerUnlessSharingItWorks(t *testing.T) {
	t.Parallel()
	address := netip.MustParseAddr("10.0.0.5")
	use := func(kind inventory.AddressKind, cluster, node string) inventory.AddressUse {
		return inventory.AddressUse{Address: address, Kind: kind, Cluster: cluster, Node: node}
	}
	endpoint := inventory.EndpointUse("a", "https://10.0.0.5:6443")
	for name, tt := range map[string]struct {
		role     string
		other    inventory.AddressUse
		conflict bool
	}{
		"a worker at the endpoint":        {"worker", endpoint, true},
		"a control plane at the endpoint": {"controlplane", endpoint, false},
		"an unknown role at the endpoint": {"", endpoint, false},
		"another cluster's endpoint":      {"controlplane", inventory.EndpointUse("b", "https://[::ffff:10.0.0.5]"), true},
		"an endpoint with a hostname":     {"worker", inventory.EndpointUse("a", "https://k8s.example.com"), false},
		"another node's config":           {"", use(inventory.AddressConfig, "a", "n2"), true},
		"a VIP of a patch":                {"", use(inventory.AddressConfigVIP, "a", ""), true},
		"another node's BMC":              {"", use(inventory.AddressBMC, "a", "n2"), true},
		"its own BMC":                     {"", use(inventory.AddressBMC, "a", "n1"), false},
		"a DNS server":                    {"", use(inventory.AddressShared, "", ""), false},
		"another installed machine":       {"", use(inventory.AddressInstalled, "b", "n1"), true},
		"the machine that it replaces":    {"", use(inventory.AddressInstalled, "a", "n1"), false},
	} {
		n := inventory.Node{Cluster: "a", Name: "n1", File: "a/n1.yaml", IP: address.String(), Labels: map[string]string{"role": tt.role}}
		used := inventory.UsedAddresses([]inventory.Node{n}, tt.other)
		if found := used.Conflicts(n); (len(found) > 0) != tt.conflict || found.HasErrors() {
			t.Errorf("%s: found %v, want a warning: %t", name, found, tt.conflict)
		}
		if !slices.Equal(used.Addresses(), []netip.Addr{address}) || used.Uses(address)[0].Kind != inventory.AddressIP {
			t.Errorf("%s: %v are used, by %v", name, used.Addresses(), used.Uses(address))
		}
	}
}
