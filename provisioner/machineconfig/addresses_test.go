package machineconfig_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

func TestTheAddressesOfAPatchAreComparedWithThoseOfTheOtherNodes(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		patch string
		want  []string // the files of the warnings
	}{
		"an address for all nodes": {configtest.Doc("LinkConfig", "name: eth1\naddresses: [{address: 10.30.0.1/24}]"), []string{"k8s/_defaults.yaml"}},
		"the ip of another node":   {configtest.Doc("LinkConfig", "name: eth1\naddresses: [{address: 10.20.0.12/24}]"), []string{"k8s/_defaults.yaml", "k8s/n2.yaml"}},
		"a VIP at a node's ip":     {configtest.Doc("Layer2VIPConfig", "name: 10.20.0.12\nlink: eth0"), []string{"k8s/n2.yaml"}},
		"a VIP at the endpoint":    {configtest.Doc("Layer2VIPConfig", "name: 10.20.0.10\nlink: eth0"), nil},
		"an anycast address":       {configtest.Doc("DummyLinkConfig", "name: anycast\naddresses: [{address: 10.30.0.1/32}]"), nil},
	} {
		var got []string
		for _, f := range patchedCluster(t, staticNetwork, tt.patch, "controlplane", "controlplane").Check(t) {
			if f.Rule == inventory.RuleAddressTaken && f.Severity == inventory.Warning {
				got = append(got, f.File)
			}
			if strings.Contains(f.Message, "10.30.0.1") { // I9
				t.Errorf("%s: %s", name, f)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: warnings in %v, want %v", name, got, tt.want)
		}
	}
}
