package machineconfig_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// networks are all kinds of network that the inventory can describe.
var networks = map[string]string{
	"DHCP":           "dns0: 10.20.0.2\nntp: 10.20.0.3\n",
	"by name":        "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eno1\ndns0: 10.20.0.2\ndns1: 10.20.0.4\nntp: 10.20.0.3\n",
	"by MAC":         "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: " + firstCard + "\nvip: 10.20.0.10\nmtu: 9000\n",
	"by boot NIC":    "ip: 10.20.0.11/24\ngateway: 10.20.0.1\nmac: " + firstCard + "\n",
	"distant router": "ip: 10.20.0.11/32\ngateway: 10.30.0.1\ninterface: eno1\n",
	"IPv6":           "ip: fd00::11/64\ngateway: fd00::1\ninterface: eno1\n",
	"VLAN":           "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: " + firstCard + "\nvlan: 20\nvip: 10.20.0.10\nmtu: 9000\n",
	"bond":           "ip: 10.20.0.11/24\ngateway: 10.20.0.1\nbond: {members: [eno1, " + secondCard + "], mode: active-backup}\nvip: 10.20.0.10\n",
	"VLAN on LACP":   "ip: 10.20.0.11/24\ngateway: 10.20.0.1\nbond: {members: [eno1, eno2], mode: 802.3ad}\nvlan: 20\nmtu: 9000\n",
}

func TestLegacySectionsSurviveARaisedContract(t *testing.T) {
	t.Parallel()
	const patch = "machine:\n  install: {extraKernelArgs: [nomodeset]}\n  network:\n    interfaces: [{interface: eno1, routes: [{network: 10.9.0.0/16, gateway: 10.20.0.9}]}]\n"
	sections := func(c machineconfig.Config) (s struct {
		Machine struct {
			Install any
			Network struct{ Interfaces any }
		}
	},
	) {
		if err := yaml.Unmarshal(c.Data(), &s); err != nil {
			t.Fatal(err)
		}
		return s
	}
	for name, network := range networks {
		for _, disk := range []string{"", "installDisk: null\ninstallDiskModel: SYS\n"} {
			fields := network + disk + "configPatches: [../../p.yaml]\nkubernetesVersion: v1.36.3\n"
			old := generating(t, "v1.14.1", "v1.11", map[string]string{"defaults": fields, "p.yaml": patch}).render(t)
			s := generating(t, "v1.14.1", "v1.14", map[string]string{"defaults": fields + "legacySections: [machine.network.interfaces, machine.install]\n", "p.yaml": patch})
			raised := s.render(t)
			if diff := cmp.Diff(sections(old), sections(raised)); diff != "" {
				t.Errorf("%s (-v1.11 +v1.14):\n%s", name, diff)
			}
			if found := s.check(t); found.HasErrors() || !slices.Contains(raised.Kinds(), "KubeletConfig") || slices.Contains(raised.Kinds(), "LinkConfig") {
				t.Errorf("%s has the kinds %q, and the findings %s", name, raised.Kinds(), found)
			}
		}
	}
}
