package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

func TestDisablingIPv6IsReportedWhereTheNodeUsesIt(t *testing.T) {
	t.Parallel()
	const all, loopback = "net.ipv6.conf.all.disable_ipv6", "net.ipv6.conf.lo.disable_ipv6"
	off := configtest.Sysctl(all, "1")
	for name, tc := range map[string]struct{ role, patch, want string }{
		"a control plane":      {"controlplane", off, "[::1]"},
		"in a document":        {"controlplane", configtest.Doc("SysctlConfig", "params: {net/ipv6/conf/all/disable_ipv6: '1'}"), all},
		"only the loopback":    {"controlplane", configtest.Sysctl(loopback, "1"), loopback},
		"but for the loopback": {"controlplane", off + configtest.Doc("SysctlConfig", "params: {"+loopback+": '0'}"), ""},
		"one NIC":              {"controlplane", configtest.Sysctl("net.ipv6.conf.eth0.disable_ipv6", "1"), ""},
		"enabled":              {"controlplane", configtest.Sysctl(all, "0"), ""},
		"a worker":             {"worker", off, ""},
		"with KubeSpan":        {"worker", off + configtest.Doc("KubeSpanConfig", "enabled: true"), "KubeSpan"},
		"with a subnet":        {"worker", off + "cluster: {network: {podSubnets: [10.244.0.0/16, 'fd00::/56']}}", "subnets"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := ownFindings(t, siteOn114(t, "v1.13", tc.role, tc.patch))
			if tc.want == "" {
				if len(found) > 0 {
					t.Errorf("a false alarm:\n%s", found)
				}
			} else if wantOne(t, found, inventory.Warning, inventory.RuleConfigAddress, tc.want); found[0].File != "../p.yaml" {
				t.Errorf("it is at %s", found[0].File)
			}
		})
	}
}
