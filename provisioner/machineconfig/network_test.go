package machineconfig_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

const firstCard, secondCard = "0c:c4:7a:5e:10:20", "0c:c4:7a:5e:10:22"

// rackOf returns a site with one control plane, whose configs are files.
func rackOf(t *testing.T, version string, files map[string]string, node string) configtest.Site {
	t.Helper()
	tree := map[string]string{
		"nodes/_defaults.yaml": "talosVersion: " + version + "\nschematicID: " + configtest.Vanilla + "\nlabels: {role: controlplane}\n" +
			"machineConfig: ../configs/{{ .labels.role }}.yaml\nconfigPatches: [../configs/node.yaml.tmpl]\n" +
			"ip: 10.40.0.11/24\ngateway: 10.40.0.1\nmacs: [" + firstCard + ", " + secondCard + "]\n",
		"nodes/k8s-prod/n.yaml": node,
	}
	for name, text := range files {
		tree["configs/"+name] = text
	}
	return configtest.NewSite(t, tree)
}

// linksIn lists the links of a config as Talos' library reads them, in the same words for both forms.
func linksIn(t *testing.T, c machineconfig.Config) []string {
	t.Helper()
	p, err := configloader.NewFromBytes(c.Data())
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	add := func(words ...any) { lines = append(lines, strings.TrimSpace(fmt.Sprintln(words...))) }
	addressed := func(name string, addresses []string, routes []config.Route, vip config.VIPConfig) {
		for _, a := range addresses {
			add(name, a)
		}
		for _, r := range routes {
			add(name, "route", strings.TrimPrefix(r.Network(), "0.0.0.0/0")+r.Gateway())
		}
		if vip != nil {
			add(name, "vip", vip.IP())
		}
	}
	for _, d := range p.Machine().Network().Devices() {
		name := d.Interface()
		if name == "" {
			name = "enx" + strings.ReplaceAll(d.Selector().PermanentAddress(), ":", "")
		}
		addressed(name, d.Addresses(), d.Routes(), d.VIPConfig())
		if b := d.Bond(); b != nil {
			add(name, b.Interfaces(), b.Mode(), b.MIIMon(), d.MTU())
		}
		for _, v := range d.Vlans() {
			vlan := nethelpers.VLANLinkName(name, v.ID())
			add(vlan, "on", name, v.ID(), v.MTU())
			addressed(vlan, v.Addresses(), v.Routes(), v.VIPConfig())
		}
	}
	documentedLinks(p, add)
	return slices.Sorted(slices.Values(lines))
}

func documentedLinks(p config.Config, add func(...any)) {
	for _, l := range p.NetworkCommonLinkConfigs() {
		for _, a := range l.Addresses() {
			add(l.Name(), a.Address())
		}
		for _, r := range l.Routes() {
			if to, given := r.Destination().Get(); given {
				add(l.Name(), "route", to)
			} else {
				add(l.Name(), "route", r.Gateway().ValueOrZero())
			}
		}
		switch l := l.(type) {
		case config.NetworkBondConfig:
			add(l.Name(), l.Links(), l.Mode(), l.MIIMon().ValueOrZero(), l.MTU().ValueOrZero())
		case config.NetworkVLANConfig:
			add(l.Name(), "on", l.ParentLink(), l.VLANID(), l.MTU().ValueOrZero())
		}
	}
	for _, v := range p.NetworkVirtualIPConfigs() {
		add(v.Link(), "vip", v.VIP())
	}
}

func TestANodeIsInstalledWithTheNetworkThatItBootedWith(t *testing.T) {
	t.Parallel()
	on := func(link string, more ...string) []string {
		return append(more, link+" 10.40.0.11/24", link+" route 10.40.0.1")
	}
	for _, version := range talosVersions {
		files := generated(t, machineconfig.Cluster{TalosVersion: version})
		for _, tc := range []struct {
			node string
			want []string
		}{
			{"vip: 10.40.0.10", on("enx0cc47a5e1022", "enx0cc47a5e1022 vip 10.40.0.10")},
			{"vip: 10.40.0.10\nlabels: {role: worker}\ninterface: " + firstCard, on("enx0cc47a5e1020")},
			{"ip: null", nil},
			{"vlan: 120", on("enx0aafd63.120", "enx0aafd63.120 on enx0cc47a5e1022 120 0")},
			{"interface: enp1s0f0np0\nvlan: 120", on("enp1837f68.120", "enp1837f68.120 on enp1s0f0np0 120 0")},
			{
				"bond: {members: [ens1f0, " + secondCard + "]}\nvlan: 120\nmtu: 9000\nvip: 10.40.0.10",
				on("bond0.120", "bond0.120 on bond0 120 9000", "bond0 [ens1f0 enx0cc47a5e1022] 802.3ad 100 9000", "bond0.120 vip 10.40.0.10"),
			},
			{
				"interface: bond0\nvlan: 10\nkernelArgs: bond=bond0:eno1,eno2:mode=802.3ad,miimon=50,xmit_hash_policy=layer3+4,lacp_rate=fast:9000",
				on("bond0.10", "bond0.10 on bond0 10 9000", "bond0 [eno1 eno2] 802.3ad 50 9000"),
			},
			{"kernelArgs: bond=bond0:a,b", on("bond0", "bond0 [a b] balance-rr 0 0")},
			{"interface: e\nip: 10.40.0.11/32\ngateway: 100.64.0.1", []string{"e 10.40.0.11/32", "e route 100.64.0.1", "e route 100.64.0.1/32"}},
		} {
			if version == "v1.9.5" && tc.node == "vlan: 120" {
				continue // the inventory refuses it
			}
			s := rackOf(t, version, files, tc.node)
			c, err := s.Render(t).BootedFrom(secondCard)
			if findings := s.Check(t); err != nil || len(findings) > 0 {
				t.Fatalf("%s, %q: %v\n%s", version, tc.node, err, findings)
			}
			slices.Sort(tc.want)
			if got := linksIn(t, c); !slices.Equal(got, tc.want) {
				t.Errorf("%s, %q:\ngot  %q\nwant %q", version, tc.node, got, tc.want)
			}
		}
	}
}

func TestPatchesOfEarlierReleasesUseTheCardThatBootedAndTheirGapsAreReported(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		files := generated(t, machineconfig.Cluster{TalosVersion: version})
		patch, err := os.ReadFile("testdata/released-" + version + ".yaml.tmpl")
		if err != nil {
			t.Fatal(err)
		}
		files[machineconfig.NodePatchFile] = string(patch)
		s := rackOf(t, version, files, "")
		planned := s.Render(t)
		configtest.Write(t, filepath.Join(s.Source.Inventory, "../configs/node.yaml.tmpl"), "an edit after the plan")
		c, err := planned.BootedFrom(secondCard)
		if text := string(c.Data()); err != nil || !strings.Contains(text, secondCard) || strings.Contains(text, firstCard) {
			t.Errorf("%s: the config is not for the second card: %v", version, err)
		}
		for node, want := range map[string]string{
			"": "",
			"interface: bond0\nvlan: 10\nkernelArgs: bond=bond0:a,b": fmt.Sprint(inventory.Error, inventory.RuleConfigLink),
			"bond: {members: [a, b]}":                                fmt.Sprint(inventory.Warning, inventory.RuleConfigLink),
			"ip: 10.40.0.11/32":                                      fmt.Sprint(inventory.Warning, inventory.RuleNoRoute),
			"vip: 10.40.0.10":                                        fmt.Sprint(inventory.Warning, inventory.RuleConfigAddress),
			"installDisk: /dev/sdb":                                  fmt.Sprint(inventory.Error, inventory.RuleConfigDisk),
		} {
			got := ""
			for _, f := range rackOf(t, version, files, node).Check(t) {
				got += fmt.Sprint(f.Severity, f.Rule)
			}
			if got != want {
				t.Errorf("%s, %q: got %q, want %q", version, node, got, want)
			}
		}
	}
}

func TestAConfigWithAFixedAddressAndNoRouteGetsAWarning(t *testing.T) {
	t.Parallel()
	files := generated(t, machineconfig.Cluster{TalosVersion: "v1.14.1"})
	findings := rackOf(t, "v1.14.1", files, "gateway: null\ninstall: true\nkernelArgs: talos.platform=metal slab_nomerge pti=on").Check(t)
	if len(findings) != 1 || findings[0].Rule != inventory.RuleNoRoute || findings.HasErrors() {
		t.Errorf("findings: %s", findings)
	}
}

func TestInstallDiskReplacesOrSuppliesTheDiskOfTheConfig(t *testing.T) {
	t.Parallel()
	disks := []talos.Disk{{DevPath: "/dev/sda", Model: "x"}, {DevPath: "/dev/sdb", Symlinks: []string{"/dev/disk/by-id/b"}}}
	for _, version := range []string{"v1.9.5", "v1.14.1"} {
		files := generated(t, machineconfig.Cluster{TalosVersion: version})
		for i, base := range []string{files[machineconfig.WorkerFile], configtest.Whole("type: worker"), configtest.Whole("type: worker, install: {diskSelector: {model: x}}")} {
			files[machineconfig.WorkerFile] = base
			for _, path := range []string{"/dev/sdb", "/dev/disk/by-id/b"} {
				s := rackOf(t, version, files, "labels: {role: worker}\ninstallDisk: "+path)
				disk, err := s.Render(t).SelectDisk(disks)
				if findings := s.Check(t); disk.DevPath != "/dev/sdb" || len(findings) > 0 {
					t.Errorf("%s, base %d, %s: got %q, %v\n%s", version, i, path, disk.DevPath, err, findings)
				}
			}
		}
	}
}

func TestLinksAreComparedWithThoseOfTheMachine(t *testing.T) {
	t.Parallel()
	present := []talos.Link{
		{Name: "bond0", Down: true},
		{Name: "eth0", AltNames: []string{"enp1s0"}, MAC: firstCard, Physical: true, Carrier: true, Driver: "ice"},
		{Name: "eth1", MAC: secondCard, Physical: true},
		{Name: "eth2", Physical: true, Down: true},
	}
	device := func(text string) string {
		return "machine: {network: {interfaces: [{vlans: [{vlanId: 7, addresses: [10.40.0.11/24]}], " + text + "}]}}"
	}
	alias := func(match string) string {
		return "{kind: VLANConfig, name: v, parent: b, addresses: [{address: 10.40.0.11/24}]}\n---\n{kind: BondConfig, name: b, links: [net0]}\n---\n" +
			"{kind: LinkAliasConfig, name: net0, selector: {match: '" + match + "'}}"
	}
	for _, tc := range []struct {
		config, refused string
		warnings        int
	}{
		{device("interface: enp1s0"), "", 0},
		{device("interface: eth2"), "", 0},
		{device("interface: enp9s0"), "enp9s0", 0},
		{device("interface: eth1"), "eth1 has no carrier", 0},
		{device("interface: eth0}, {interface: enp9s0"), "", 1},
		{device("interface: bond0, bond: {interfaces: [ens7f0, ens7f1]}"), "ens7f1", 0},
		{device("interface: bond0, bond: {interfaces: [ens7f0, enx0cc47a5e1020]}"), "", 1},
		{device("interface: bond0, bond: {interfaces: [bond0, x]}"), "x does not exist", 0},
		{device("deviceSelector: {hardwareAddr: '0c:c4:*', busPath: '00:*'}"), "", 0},
		{device("deviceSelector: {driver: mlx5}"), "mlx5", 0},
		{alias(`mac(link.permanent_addr) == "` + firstCard + `"`), "", 0},
		{alias(`link.bus_path == "1"`), "", 0},
		{alias(`link.driver == "mlx5"`), "mlx5", 0},
	} {
		c, err := machineconfig.Parse([]byte(tc.config))
		if err != nil {
			t.Fatal(err)
		}
		warnings, err := c.CheckLinks("10.40.0.11", present)
		if len(warnings) != tc.warnings || (err != nil) != (tc.refused != "") {
			t.Errorf("%s: %q, %v", tc.config, warnings, err)
		} else if err != nil {
			configtest.Contains(t, err.Error(), tc.refused, "eth0", firstCard)
		}
	}
}
