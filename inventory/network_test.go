package inventory_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/meta"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
)

// inRack loads the node n, which has the address 10.40.0.11/24 unless its file says otherwise.
func inRack(t *testing.T, file string) (inventory.Node, []inventory.Rule) {
	t.Helper()
	dir := t.TempDir()
	const defaults = "cluster: c\ntalosVersion: v1.14.1\nip: 10.40.0.11\nnetmask: 24\ngateway: 10.40.0.1\nmacs: [0c:c4:7a:5e:10:20, 0c:c4:7a:5e:10:22]\n"
	for name, text := range map[string]string{"_defaults.yaml": defaults, "n.yaml": file} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tree, findings, err := inventory.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	rules := make([]inventory.Rule, 0, len(findings))
	for _, f := range findings {
		rules = append(rules, f.Rule)
	}
	if findings.HasErrors() {
		return inventory.Node{}, rules
	}
	return tree.Nodes[0], rules
}

func TestTheCommandLineNamesLinksAsTalosDoes(t *testing.T) {
	t.Parallel()
	const ip = "ip=10.40.0.11::10.40.0.1:24:n:"
	for file, want := range map[string]string{
		"":                                  ip + "enx0cc47a5e1022::::",
		"vlan: 120":                         ip + "enx0aafd63.120:::: vlan=enx0aafd63.120:enx0cc47a5e1022",
		"interface: 0C-C4-7A-5E-10-20":      ip + "enx0cc47a5e1020::::",
		"interface: enp1s0f0np0\nvlan: 120": ip + "enp1837f68.120:::: vlan=enp1837f68.120:enp1s0f0np0",
		"ip: 10.40.0.11/16\ninterface: e":   "ip=10.40.0.11::10.40.0.1:16:n:e::::",
		"ip: null":                          "",

		"bond: {members: [ens1f0, 0c:c4:7a:5e:10:22]}\nvlan: 120\nmtu: 9000": ip + "bond0.120:::: bond=bond0:ens1f0,enx0cc47a5e1022:mode=802.3ad,miimon=100:9000 vlan=bond0.120:bond0",
		"interface: bond1\nbond: {members: [a, b], mode: active-backup}":     ip + "bond1:::: bond=bond1:a,b:mode=active-backup,miimon=100",
		"vlan: 120\nkernelArgs: bond=bond0:a,b:mode=802.3ad:9000":            ip + "bond0.120:::: vlan=bond0.120:bond0 bond=bond0:a,b:mode=802.3ad:9000",
		"interface: c\nkernelArgs: bond=bond0:a,b":                           ip + "c:::: bond=bond0:a,b",

		"interface: eth0\nkernelArgs: a=1\nschematic: {customization: {extraKernelArgs: [net.ifnames=0, a=1, -console]}}": ip + "eth0:::: a=1 net.ifnames=0",
	} {
		n, rules := inRack(t, file)
		if got, err := n.BootedFrom("0c-c4-7a-5e-10-22").BootCommandLine(); got != want || err != nil || len(rules) > 0 {
			t.Errorf("%q:\ngot  %s, %v, %v\nwant %s", file, got, err, rules, want)
		}
	}
}

func TestTheCommandLineHasTheMetaOfTheSchematic(t *testing.T) {
	t.Parallel()
	n, _ := inRack(t, "ip: null\nschematic: {customization: {meta: [{key: 10, value: 'links: []'}]}}")
	line, _ := n.BootCommandLine()
	values, err := meta.DecodeValues(strings.TrimPrefix(line, "talos.environment=INSTALLER_META_BASE64="))
	if err != nil || !slices.Equal(values, meta.Values{{Key: 10, Value: "links: []"}}) {
		t.Errorf("%q has %v, %v", line, values, err)
	}
}

func TestACommandLineHasAtMost2047Bytes(t *testing.T) {
	t.Parallel()
	room := 2047 - len("initrd=initramfs.xz ip=10.40.0.11::10.40.0.1:24:n:enx0cc47a5e1022:::: ")
	n, rules := inRack(t, "kernelArgs: "+strings.Repeat("x", room))
	args, _ := n.BootedFrom("0c:c4:7a:5e:10:22").BootCommandLine()
	if line, err := commandline.InScript(args); len(line) != 2047 || len(rules) > 0 {
		t.Errorf("the longest line has %d bytes: %v, %v", len(line), err, rules)
	}
	long := strings.Repeat("x", room+1)
	for _, file := range []string{"kernelArgs: " + long, "schematic: {customization: {extraKernelArgs: [" + long + "]}}"} {
		if _, rules := inRack(t, file); !slices.Contains(rules, inventory.RuleCommandLine) {
			t.Errorf("one more byte in %.10s gives %v", file, rules)
		}
	}
}

func TestNetworksThatCannotWorkAreReported(t *testing.T) {
	t.Parallel()
	const (
		install  = "install: true\nkernelArgs: talos.platform=metal slab_nomerge pti=on\n"
		withMeta = "secureBoot: true\nvlan: 7\nschematic: {customization: {meta: [{key: 10, value: x}]}}\n"
		oldNames = "interface: eth0\nkernelArgs: net.ifnames=0\n"
	)
	for _, tc := range []struct {
		file string
		want inventory.Rule
	}{
		{install + "gateway: null\nschematicID: " + schematic, inventory.RuleNoRoute},
		{install + "schematic: {customization: {extraKernelArgs: [siderolink.api=x]}}", inventory.RuleOmni},
		{oldNames, inventory.RuleCardRenamed},
		{oldNames + "schematic: {customization: {extraKernelArgs: [net.ifnames=0]}}", ""},
		{withMeta, inventory.RuleSignedVLAN},
		{withMeta + "bmc: {boot: virtual-media}", ""},
		{"vlan: 7\ntalosVersion: v1.9.5", inventory.RuleVLANNowhere},
		{"bond: {mode: 802.3ad}", inventory.RuleBond},
		{"bond: {members: [0c:c4:7a:5e:10:20, enx0cc47a5e1020]}", inventory.RuleBond},
		{"bond: {members: [a]}\nkernelArgs: bond=bond0:a", inventory.RuleBond},
		{"kernelArgs: bond=bond0:a,b:mode=4", inventory.RuleBond},
		{"bond: {members: [a]}\nip: null", inventory.RuleBondUnused},
		{"vip: 10.40.0.11", inventory.RuleVIPTaken},
		{"vip: 10.40.0.0", inventory.RuleVIPTaken},
		{"vip: 10.40.0.255", inventory.RuleVIPTaken},
		{"mtu: 90", inventory.RuleInvalid},
		{"ip: 10.40.0.11/x", inventory.RuleInvalid},
		{"installDisk: sda", inventory.RuleInvalid},
	} {
		if _, rules := inRack(t, tc.file); len(rules) > 1 || append(rules, "")[0] != tc.want {
			t.Errorf("%q gives %v, want %q", tc.file, rules, tc.want)
		}
	}
}

func TestVirtualIPsAndCardsHaveOneOwner(t *testing.T) {
	t.Parallel()
	const card = "0c:c4:7a:5e:10:20"
	for _, tc := range []struct {
		first, second string
		want          inventory.Rule
	}{
		{"vip: 10.40.0.10", "vip: 10.40.0.10", ""},
		{"vip: 10.40.0.10", "vip: 10.40.0.10, cluster: other", inventory.RuleVIPTaken},
		{"vip: 10.40.0.12", "cluster: other", inventory.RuleVIPTaken},
		{"interface: eno1", "interface: eno1", ""},
		{"interface: " + card, "interface: " + card, inventory.RuleSameMAC},
		{"bond: {members: [a, " + card + "]}", "bond: {members: [a, 0c:c4:7a:5e:10:22]}", ""},
		{"bond: {members: [a, " + card + "]}", "bond: {members: [b, 0C-C4-7A-5E-10-20]}", inventory.RuleSameMAC},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"_defaults.yaml": "cluster: c", "a.yaml": "{ip: 10.40.0.11/24, " + tc.first + "}", "b.yaml": "{ip: 10.40.0.12/24, " + tc.second + "}",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, findings, err := inventory.Load(dir)
		if err != nil || (len(findings) == 0) != (tc.want == "") || slices.ContainsFunc(findings, func(f inventory.Finding) bool { return f.Rule != tc.want }) {
			t.Errorf("%+v: %v\n%s", tc, err, findings)
		}
	}
}
