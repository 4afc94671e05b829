package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAnEtcdFlagIsRefusedByTheVersionsThatReserveIt(t *testing.T) {
	t.Parallel()
	for flag, refusedBy := range map[string]map[string]bool{
		"listen-client-urls":                 {"v1.13.9": true, "v1.14.1": true},
		"experimental-initial-corrupt-check": {"v1.13.9": true, "v1.14.1": false},
		"tls-min-version":                    {"v1.13.9": false, "v1.14.1": true},
		"initial-cluster-state":              {"v1.13.9": false, "v1.14.1": false},
		"listen-metrics-urls":                {"v1.14.1": false},
	} {
		for version, refused := range refusedBy {
			t.Run(flag+" "+version, func(t *testing.T) {
				t.Parallel()
				found := ownFindings(t, patchedSite(t, version, "", "cluster: {etcd: {extraArgs: {"+flag+": x}}}"))
				if refused {
					wantOne(t, found, inventory.Error, inventory.RuleConfigEtcd, flag)
				} else if len(found) > 0 {
					t.Errorf("a false alarm:\n%s", found)
				}
			})
		}
	}
}
