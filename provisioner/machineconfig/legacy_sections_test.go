package machineconfig_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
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
			old := configtest.Generating(t, "v1.14.1", "v1.11", map[string]string{"defaults": fields, "p.yaml": patch}).Render(t)
			s := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"defaults": fields + "legacySections: [machine.network.interfaces, machine.install]\n", "p.yaml": patch})
			raised := s.Render(t)
			if diff := cmp.Diff(sections(old), sections(raised)); diff != "" {
				t.Errorf("%s (-v1.11 +v1.14):\n%s", name, diff)
			}
			if found := s.Check(t); found.HasErrors() || !slices.Contains(raised.Kinds(), "KubeletConfig") || slices.Contains(raised.Kinds(), "LinkConfig") {
				t.Errorf("%s has the kinds %q, and the findings %s", name, raised.Kinds(), found)
			}
		}
	}
}

// raised returns the settings of the inventory that change when the contract goes to v1.14.
func raised(t *testing.T, contract, fields, legacy string, hw canonical.Hardware) (changed []string) {
	t.Helper()
	form := func(contract, fields string) canonical.Form {
		form, err := canonical.Of(configtest.Generating(t, "v1.14.1", contract, map[string]string{"defaults": fields}).Render(t).Data(), hw)
		if err != nil {
			t.Fatal(err)
		}
		return form
	}
	for _, c := range canonical.Diff(form(contract, fields), form("v1.14", fields+"legacySections: ["+legacy+"]\n")) {
		own := slices.Contains([]string{"HostnameConfig", "ResolverConfig", "TimeSyncConfig", "UnattendedInstallConfig"}, c.Kind)
		if own || canonical.SameSection(c.Kind, "LinkConfig") || strings.HasPrefix(c.String(), "machine.install") || strings.HasPrefix(c.String(), "machine.network") {
			changed = append(changed, c.String())
		}
	}
	return changed
}

func TestARaisedContractKeepsTheMeaningOfTheInventory(t *testing.T) {
	t.Parallel()
	for contract, legacy := range map[string]string{"v1.9": ", machine.install", "v1.11": ", machine.install", "v1.12": "", "v1.13": ""} {
		for name, network := range networks {
			if changed := raised(t, contract, network, "machine.network.interfaces"+legacy, canonical.Hardware{}); changed != nil {
				t.Errorf("%s from %s changes %q", name, contract, changed)
			}
		}
		for _, disk := range []string{"installDisk: null\n", "installDisk: /dev/disk/by-id/a\n", "installDisk: null\ninstallDiskModel: SYS\n"} {
			if changed := raised(t, contract, disk, "machine.network.interfaces"+legacy, canonical.Hardware{}); changed != nil {
				t.Errorf("%q from %s changes %q", disk, contract, changed)
			}
		}
	}
}

func TestTheLinkDocumentsOfTheInventoryOnlyEndDHCPOnOtherNICs(t *testing.T) {
	t.Parallel()
	var hw canonical.Hardware
	for name, mac := range map[string]string{"eno1": firstCard, "eno2": secondCard, "eno3": "0c:c4:7a:5e:10:24"} {
		address, _ := net.ParseMAC(mac)
		status := &networkpb.LinkStatusSpec{PermanentAddr: address, AltNames: []string{"enx" + strings.ReplaceAll(mac, ":", "")}}
		hw.Links = append(hw.Links, canonical.Link{Name: name, Physical: true, Status: status})
	}
	for name, network := range networks {
		want := []string{"DHCPv4Config[eno2]", "DHCPv4Config[eno3]"}
		if name == "DHCP" {
			want = nil
		} else if strings.Contains(network, "bond") {
			want = want[1:]
		}
		if got := slices.Sorted(slices.Values(raised(t, "v1.13", network, "", hw))); !slices.Equal(got, want) {
			t.Errorf("%s changes %q, want %q", name, got, want)
		}
	}
}
