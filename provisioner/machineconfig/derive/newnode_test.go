package derive_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

// grown is an adopted cluster with the new node n77, which has only what docs/migration.md asks for.
type grown struct {
	source machineconfig.Source
	// nodes begin with the new one.
	nodes []inventory.Node
}

func grow(t *testing.T, d derive.Derivation, role string) grown {
	t.Helper()
	n := d.Nodes[0].Node
	n.Name, n.IP, n.Labels, n.MACs, n.Install = "n77", "10.0.0.77", map[string]string{"role": role}, nil, true
	if !d.SharesNetwork {
		n.NetworkFrom = ""
	}
	n, dir := withFiles(t, d, n)
	g := grown{machineconfig.Source{Inventory: dir}, []inventory.Node{n}}
	for _, r := range d.Nodes {
		r.Node.SecretsBundle, r.Node.ConfigPatches = n.SecretsBundle, n.ConfigPatches
		g.nodes = append(g.nodes, r.Node)
	}
	return g
}

func (g grown) config(t *testing.T) machineconfig.Config {
	t.Helper()
	c, _, err := g.source.Read(g.nodes[0])
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// said returns the findings of a rule.
func (g grown) said(rule inventory.Rule) (text string) {
	for _, f := range new(machineconfig.Reviewer).Check(g.source, g.nodes) {
		if f.Rule == rule {
			text += f.Message + ": " + f.Hint + "\n"
		}
	}
	return text
}

const ownDisk = "machine: {install: {diskSelector: {serial: DISK-NUMBER}}}"

func TestI16ANewNodeDoesNotGetTheDiskThatASelectorOverrules(t *testing.T) {
	for name, c := range map[string]madeByOthers{
		"machine.install":             {contract: "v1.13", all: []string{ownDisk}},
		"a disk named after its node": {contract: "v1.13", all: []string{"machine: {install: {diskSelector: {serial: SYS-nNUMBER}}}"}},
		"one node":                    {contract: "v1.13", roles: "c", all: []string{ownDisk}},
		"a document":                  {contract: "v1.14", all: []string{configtest.InKind("UnattendedInstallConfig", `provisioning: {diskSelector: {match: disk.serial == "DISK-NUMBER"}}`)}},
		"machine.install among documents": {
			contract: "v1.14", all: []string{configtest.InKind("UnattendedInstallConfig", "$patch: delete"), "machine: {install: {disk: /dev/sda, wipe: false}}", ownDisk},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := grow(t, c.derived(t, derive.Given{}), "worker")
			config := g.config(t)
			hasOnly(t, string(config.Data()), nil, []string{"/dev/sda"})
			if got := machineconfig.Lacking(g.nodes[0], config); !slices.Equal(got, []string{"install disk"}) {
				t.Errorf("it lacks %q", got)
			}
		})
	}
}

func TestAValueWithoutEffectIsSharedOnlyWithWhatSwitchesItOff(t *testing.T) {
	const port, off = "machine: {features: {kubePrism: {port: 7999}}}", "machine: {features: {kubePrism: {enabled: false}}}"
	madeByOthers{contract: "v1.13", all: []string{port, off}, where: map[string]string{"7999": "all/21-no-effect.yaml"}}.derived(t, derive.Given{})

	theirs := t.TempDir()
	for _, name := range []string{"n1", "n2"} {
		configtest.Write(t, filepath.Join(theirs, name, "off.yaml"), off)
	}
	madeByOthers{contract: "v1.13", roles: "cw", all: []string{port, off}, where: map[string]string{"7999": "node/n1/21-no-effect.yamlnode/n2/21-no-effect.yaml"}}.
		derived(t, derive.Given{Patches: []string{theirs + "/{{ .name }}/"}})

	madeByOthers{contract: "v1.13", roles: "cw", all: []string{"machine: {install: {diskSelector: {model: SYS}}}"}, where: map[string]string{
		"SYS": "all/20-settings.yaml", "/dev/sda": "node/n1/21-no-effect.yamlnode/n2/21-no-effect.yaml",
	}}.derived(t, derive.Given{})
}

func TestI16TheDefaultDiskThatAnEarlierReleaseSharedIsNoInstallDisk(t *testing.T) {
	const disk = "machine:\n  install:\n    disk: /dev/sda\n"
	d := madeByOthers{contract: "v1.13", all: []string{ownDisk}}.derived(t, derive.Given{})
	for name, c := range map[string]struct {
		files          map[string]string
		installed, few bool
		lacks          bool
	}{
		"as it was adopted":      {lacks: true},
		"with its own selector":  {files: map[string]string{"node/n77/disk.yaml": ownDisk}},
		"with its own path":      {files: map[string]string{"node/n77/20-settings.yaml": disk}},
		"with an operator's one": {files: map[string]string{"worker/disk.yaml": disk}},
		"installed":              {installed: true},
		"without selectors":      {few: true},
	} {
		t.Run(name, func(t *testing.T) {
			old := d
			old.Files = slices.DeleteFunc(slices.Clone(d.Files), func(f derive.DerivedFile) bool { return c.few && strings.HasPrefix(f.Path, "node/") })
			g := grow(t, old, "worker")
			configtest.Write(t, filepath.Join(g.source.Inventory, "all", "20-settings.yaml"), disk)
			for file, text := range c.files {
				configtest.Write(t, filepath.Join(g.source.Inventory, file), text)
			}
			g.nodes[0].Install = !c.installed
			config := g.config(t)
			if got := machineconfig.Lacking(g.nodes[0], config); slices.Contains(got, "install disk") != c.lacks {
				t.Errorf("it lacks %q", got)
			}
			if said := g.said(inventory.RuleConfigUnfinished); strings.Contains(said, "all/20-settings.yaml:3") != c.lacks {
				t.Errorf("validation says %q", said)
			}
			if err := config.Lacks(g.nodes[0], config, ""); err != nil {
				t.Errorf("a node that runs this config cannot keep it: %v", err)
			}
		})
	}
}

var namedByDocument = configtest.InKind("HostnameConfig", "auto: \"off\"\nhostname: nNUMBER")

func TestANewNodeOfADHCPClusterUsesDHCPAndHasItsName(t *testing.T) {
	for name, c := range map[string]madeByOthers{
		"an interface":              {contract: "v1.13", all: []string{namedByDocument, "machine: {network: {interfaces: [{interface: eno1, dhcp: true}]}}"}},
		"a document":                {contract: "v1.14", all: []string{namedByDocument, configtest.InKind("DHCPv4Config", "name: eno1")}},
		"the default":               {contract: "v1.14", all: []string{namedByDocument}},
		"NICs with different names": {contract: "v1.13", all: []string{namedByDocument, "machine: {network: {interfaces: [{interface: enoNUMBER, dhcp: true}]}}"}},
		"one node":                  {contract: "v1.13", roles: "c", all: []string{namedByDocument}},
		"no hostnames":              {contract: "v1.14"},
		"no hostnames in v1alpha1":  {contract: "v1.10"},
	} {
		t.Run(name, func(t *testing.T) {
			d := c.derived(t, derive.Given{})
			count := 0
			for _, f := range d.Files {
				count += strings.Count(string(f.Data), "hostname: ")
			}
			for _, role := range []string{"worker", "controlplane"} {
				g := grow(t, d, role)
				config, _, err := g.source.Render(g.nodes[0])
				if err != nil || count != 1 || config.Hostname() != "n77" || len(config.Addresses()) > 0 {
					t.Errorf("the hostname stands %d times, and a %s has %q and %v: %v", count, role, config.Hostname(), config.Addresses(), err)
				}
				if said := g.said(inventory.RuleConfigLacks); said != "" {
					t.Error(said)
				}
			}
		})
	}
}

func TestANewControlPlaneKeepsAStaticAddressBesideWorkersWithDHCP(t *testing.T) {
	d := madeByOthers{
		contract: "v1.13", all: []string{namedByDocument}, controlPlanes: []string{"machine: {network: {interfaces: [{interface: eno1, addresses: [10.0.0.NUMBER/24]}]}}"},
	}.derived(t, derive.Given{})
	for role, want := range map[string]int{"worker": 0, "controlplane": 1} {
		if got := grow(t, d, role).config(t).Addresses(); len(got) != want {
			t.Errorf("a %s has %v", role, got)
		}
	}
}

func TestValidationSaysThatANewNodeLacksDHCPOrAName(t *testing.T) {
	d := madeByOthers{contract: "v1.13", all: []string{namedByDocument}}.derived(t, derive.Given{})
	g := grow(t, d, "worker")
	configtest.Write(t, filepath.Join(g.source.Inventory, "all", "25-network.yaml.tmpl"), "# as earlier releases left it\n")
	for _, n := range g.nodes[1:] {
		configtest.Write(t, filepath.Join(g.source.Inventory, "node", n.Name, "20-settings.yaml"), strings.Replace(namedByDocument, "nNUMBER", n.Name, 1))
	}
	for from, want := range map[string][]string{"": {"DHCP"}, "patches": {"hostname"}, "inventory": nil} {
		g.nodes[0].NetworkFrom = from
		hasOnly(t, g.said(inventory.RuleConfigLacks), want, []string{"DHCP", "hostname"})
	}
}

func TestASecondNodeHasTheModulesOfTheFirstOrIsToldOfThem(t *testing.T) {
	for contract, module := range map[string]string{"v1.13": "machine: {kernel: {modules: [{name: MODULE}]}}", "v1.14": configtest.InKind("KernelModuleConfig", "name: MODULE")} {
		for name, shared := range map[string]bool{"nbd": true, "nvidia": false} {
			d := madeByOthers{contract: contract, roles: "c", all: []string{strings.Replace(module, "MODULE", name, 1)}}.derived(t, derive.Given{})
			for _, role := range []string{"worker", "controlplane"} {
				g := grow(t, d, role)
				has, said := strings.Contains(string(g.config(t).Data()), "name: "+name), g.said(inventory.RuleConfigLacks)
				if has != shared || strings.Contains(strings.ToLower(said), "kernel") == shared {
					t.Errorf("%s: a new %s has %s: %t; validation says %q", contract, role, name, has, said)
				}
			}
		}
	}
}

var watchdog = configtest.InKind("WatchdogTimerConfig", "device: /dev/watchdog0")

const (
	parallelPulls = "machine: {kubelet: {extraConfig: {serializeImagePulls: false}}}"
	taggedLogs    = "machine: {logging: {destinations: [{endpoint: 'udp://logs.example.net:514/', format: json_lines, extraTags: {node: nNUMBER}}]}}"
	namedSANs     = "machine: {certSANs: [127.0.0.1, nNUMBER, api-nNUMBER.example.net]}"
	ownRack       = "machine: {nodeLabels: {rack: rack-NUMBER}}"
)

func withInterface(device string) string {
	return "machine: {network: {interfaces: [{" + device + "}]}}"
}

var plainNIC = withInterface("interface: eno1, addresses: [10.0.0.NUMBER/24], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.254}]")

// listLacking returns the settings that validation names in its first finding.
func (g grown) listLacking() string {
	_, rest, _ := strings.Cut(g.said(inventory.RuleConfigLacks), " have: ")
	settings, _, _ := strings.Cut(rest, ": give")
	return settings
}

func TestASecondNodeGetsWhatOnlySoundsLikeHardware(t *testing.T) {
	const hardware = "machine: {nodeLabels: {serialNumber: S1}, kubelet: {extraMounts: [{destination: /var/a, type: bind, source: /dev/sdb}]}}"
	d := madeByOthers{contract: "v1.13", roles: "c", all: []string{parallelPulls, watchdog, hardware}}.derived(t, derive.Given{})
	g := grow(t, d, "worker")
	hasOnly(t, string(g.config(t).Data()), []string{"serializeImagePulls: false", "device: /dev/watchdog0"}, []string{"serialNumber", "/dev/sdb"})
	if got, want := g.listLacking(), "machine.kubelet.extraMounts, machine.nodeLabels.serialNumber"; got != want {
		t.Errorf("it lacks %q, want %q", got, want)
	}
}

func TestAValueThatDiffersOnlyByTheNodesNameIsShared(t *testing.T) {
	for _, roles := range []string{"cw", "ccc"} {
		d := madeByOthers{contract: "v1.13", roles: roles, all: []string{taggedLogs, namedSANs}, where: map[string]string{
			"extraTags": "all/26-inventory.yaml.tmpl", "127.0.0.1": "all/26-inventory.yaml.tmpl",
		}}.derived(t, derive.Given{})
		config := grow(t, d, "worker").config(t)
		hasOnly(t, string(config.Data()), []string{"node: n77\n", "- 127.0.0.1\n", "- n77\n", "- api-n77.example.net\n"}, nil)
	}
}

func TestANameThatMayMeanOneMachineIsNoTemplate(t *testing.T) {
	const sans = "machine: {certSANs: [n1.example.net, n2.example.net]}"
	for roles, lacks := range map[string]string{"cc": "", "c": "machine.certSANs"} {
		d, err := derive.Patches(madeByOthers{contract: "v1.13", roles: roles, all: []string{sans}}.running(t))
		if err != nil {
			t.Fatal(err)
		}
		g := grow(t, d, "worker")
		hasOnly(t, string(g.config(t).Data()), nil, []string{"n77.example.net"})
		if got := g.listLacking(); got != lacks {
			t.Errorf("beside %s it lacks %q, want %q", roles, got, lacks)
		}
	}
}

func TestI9ASecretWithTheNodesNameIsNamedOnlyByItsKey(t *testing.T) {
	const login = "machine: {files: [{path: /var/login, op: create, content: 'password = hunter2-nNUMBER'}]}"
	d := madeByOthers{contract: "v1.13", roles: "cc", all: []string{login, namedSANs}}.derived(t, derive.Given{})
	g := grow(t, d, "worker")
	hasOnly(t, string(g.config(t).Data()), []string{"- n77\n"}, []string{"hunter"})
	if got := g.listLacking(); got != "machine.files" {
		t.Errorf("it lacks %q", got)
	}
}

func TestValidationNamesTheLinkSettingsThatAreNotShared(t *testing.T) {
	const address = "name: eno1\naddresses: [{address: 10.0.0.NUMBER/24}]\n"
	for name, c := range map[string]struct {
		contract, lacks string
		all             []string
	}{
		"a plain NIC":               {"v1.13", "", []string{plainNIC}},
		"a plain NIC in v1alpha1":   {"v1.14", "", []string{plainNIC}},
		"a plain NIC in a document": {"v1.13", "", []string{configtest.InKind("LinkConfig", address+"up: true\nroutes: [{gateway: 10.0.0.254}]")}},
		"an ignored NIC":            {"v1.13", "the link setting ignore", []string{plainNIC, withInterface("interface: eno2, ignore: true")}},
		"a second NIC with DHCP":    {"v1.13", "DHCP on a link", []string{plainNIC, withInterface("interface: eno2, dhcp: true")}},
		"a metric":                  {"v1.13", "the link setting routes.metric", []string{strings.Replace(plainNIC, "gateway:", "metric: 100, gateway:", 1)}},
		"a metric in a document":    {"v1.14", "the link setting routes.metric", []string{configtest.InKind("LinkConfig", address+"routes: [{gateway: 10.0.0.254, metric: 100}]")}},
		"an IPv6 address":           {"v1.13", "additional IPv6 addresses", []string{plainNIC, withInterface("interface: eno1, mtu: 9000, addresses: ['fd00::NUMBER/64']")}},
		"an IPv6 gateway":           {"v1.14", "additional IPv6 routes", []string{configtest.InKind("LinkConfig", address+"routes: [{gateway: 'fe80::1'}]")}},
		"ring sizes":                {"v1.14", "the link setting rings", []string{plainNIC, configtest.InKind("EthernetConfig", "name: eno1\nrings: {rx: 4096}")}},
	} {
		t.Run(name, func(t *testing.T) {
			d := madeByOthers{contract: c.contract, roles: "cc", all: c.all}.derived(t, derive.Given{})
			for _, role := range []string{"worker", "controlplane"} {
				if got := grow(t, d, role).listLacking(); got != c.lacks {
					t.Errorf("a %s lacks %q, want %q", role, got, c.lacks)
				}
			}
		})
	}
}

func TestOnlyAControlPlaneIsToldOfTheSettingsOfControlPlanes(t *testing.T) {
	d := madeByOthers{contract: "v1.11", roles: "cc", all: []string{
		ownRack, plainNIC, withInterface("interface: eno1, vip: {ip: 10.0.0.10}"), "cluster: {apiServer: {certSANs: [apiNUMBER.example.net, apiNUMBER]}}",
	}}.derived(t, derive.Given{})
	for role, want := range map[string]string{
		"worker":       "machine.nodeLabels.rack",
		"controlplane": "a virtual IP, cluster.apiServer.certSANs (more entries), machine.nodeLabels.rack",
	} {
		if got := grow(t, d, role).listLacking(); got != want {
			t.Errorf("a %s lacks %q, want %q", role, got, want)
		}
	}
}

func TestNewNodesDoNotOutvoteTheInstalledOnes(t *testing.T) {
	for _, roles := range []string{"cc", "cww"} {
		g := grow(t, madeByOthers{contract: "v1.13", roles: roles, all: []string{ownRack}}.derived(t, derive.Given{}), "worker")
		for _, number := range []string{"78", "79"} {
			n := g.nodes[0]
			n.Name, n.IP = "n"+number, "10.0.0."+number
			g.nodes = append(g.nodes, n)
		}
		if said := g.said(inventory.RuleConfigLacks); strings.Count(said, "have: machine.nodeLabels.rack:") != 3 {
			t.Errorf("beside %s, validation says %q", roles, said)
		}
	}
}

func TestANewClusterMayDifferByRoleAndByItsInventory(t *testing.T) {
	for _, contract := range []string{"v1.13", "v1.14"} {
		g := grow(t, madeByOthers{contract: contract, roles: "ccc"}.derived(t, derive.Given{}), "worker")
		configtest.Write(t, filepath.Join(g.source.Inventory, "controlplane", "watchdog.yaml"), watchdog)
		for i := range g.nodes {
			n := &g.nodes[i]
			n.Install, n.NetworkFrom = true, ""
			if i > 1 {
				bonded(n)
				n.Gateway = "10.9.9.9"
			}
		}
		if said := g.said(inventory.RuleConfigLacks); said != "" {
			t.Errorf("%s: %s", contract, said)
		}
	}
}

func TestEachSettingOfItsSiblingsIsOnANewNodeOrNamed(t *testing.T) {
	settings := []struct{ patch, value, name string }{
		{parallelPulls, "serializeImagePulls: false", "machine.kubelet.extraConfig"},
		{watchdog, "/dev/watchdog0", "WatchdogTimerConfig"},
		{taggedLogs, "node: n77", "machine.logging.destinations"},
		{namedSANs, "api-n77.example.net", "machine.certSANs"},
		{ownRack, "rack: rack-", "machine.nodeLabels.rack"},
		{"machine: {install: {extraKernelArgs: [isolcpus=NUMBER]}}", "isolcpus=", "machine.install.extraKernelArgs"},
		{withInterface("interface: eno2, ignore: true"), "ignore: true", "setting ignore"},
		{withInterface("interface: eno1, mtu: 9000"), "mtu: 9000", "MTU 9000"},
		{withInterface("interface: eno1, addresses: ['fd00::NUMBER/64']"), "fd00::", "IPv6 addresses"},
		{withInterface("interface: eno3, addresses: [10.3.0.NUMBER/24]"), "10.3.0.", "IPv4 addresses"},
		{withInterface("interface: eno1, routes: [{network: 10.8.0.0/16, gateway: 10.0.0.253}]"), "10.8.0.0/16", "IPv4 routes"},
	}
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			chosen := rand.New(rand.NewPCG(seed, 0)).Perm(len(settings))[:5]
			c := madeByOthers{contract: "v1.11", roles: []string{"c", "cc", "cw", "cww"}[seed%4], all: []string{plainNIC}}
			for _, i := range chosen {
				c.all = append(c.all, settings[i].patch)
			}
			d := c.derived(t, derive.Given{})
			for _, role := range []string{"worker", "controlplane"} {
				g := grow(t, d, role)
				config, lacks := string(g.config(t).Data()), g.listLacking()
				for i, s := range settings {
					missing := slices.Contains(chosen, i) && !strings.Contains(config, s.value)
					if strings.Contains(lacks, s.name) != missing {
						t.Errorf("a %s is without %q: %t; validation names %q", role, s.value, missing, lacks)
					}
				}
			}
		})
	}
}

func TestI9AKeyFromSecretDataIsNotNamed(t *testing.T) {
	g := grow(t, madeByOthers{contract: "v1.13", roles: "c"}.derived(t, derive.Given{}), "worker")
	data := filepath.Join(t.TempDir(), "data.yaml")
	configtest.Write(t, data, "customer: hunter2\n")
	configtest.Write(t, filepath.Join(g.source.Inventory, "controlplane", "labels.yaml.tmpl"), "machine: {nodeLabels: {rack: a, '{{ .data.customer }}': b}}")
	g.nodes[1].DataFiles = []string{data}
	if got := g.listLacking(); got != "machine.nodeLabels.rack" {
		t.Errorf("it lacks %q", got)
	}
}

func TestADocumentIsNotMissingBecauseASecretPatchOfOthersHasItsName(t *testing.T) {
	volume := configtest.InKind("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: system_disk}, minSize: 1GiB}")
	g := grow(t, madeByOthers{contract: "v1.13", roles: "c", all: []string{volume}}.derived(t, derive.Given{}), "worker")
	secret := filepath.Join(t.TempDir(), "secret.yaml")
	configtest.Write(t, secret, "cluster: {inlineManifests: [{name: x, contents: 'data: hunter2'}]}")
	g.nodes[1].ConfigPatches = append(derive.PatchFolders(), secret)
	if got := g.listLacking(); got != "" {
		t.Errorf("it lacks %q", got)
	}
}
