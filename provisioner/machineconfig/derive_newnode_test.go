package machineconfig_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// grown is an adopted cluster with the new node n77, which has only what docs/migration.md asks for.
type grown struct {
	source machineconfig.Source
	// nodes begin with the new one.
	nodes []inventory.Node
}

func grow(t *testing.T, d machineconfig.Derivation, role string) grown {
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
		"machine.install": {contract: "v1.13", all: []string{ownDisk}},
		"one node":        {contract: "v1.13", roles: "c", all: []string{ownDisk}},
		"a document":      {contract: "v1.14", all: []string{inKind("UnattendedInstallConfig", `provisioning: {diskSelector: {match: disk.serial == "DISK-NUMBER"}}`)}},
		"machine.install among documents": {
			contract: "v1.14", all: []string{inKind("UnattendedInstallConfig", "$patch: delete"), "machine: {install: {disk: /dev/sda, wipe: false}}", ownDisk},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := grow(t, c.derived(t, machineconfig.Given{}), "worker")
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
	madeByOthers{contract: "v1.13", all: []string{port, off}, where: map[string]string{"7999": "all/21-no-effect.yaml"}}.derived(t, machineconfig.Given{})

	theirs := t.TempDir()
	for _, name := range []string{"n1", "n2"} {
		write(t, filepath.Join(theirs, name, "off.yaml"), off)
	}
	madeByOthers{contract: "v1.13", roles: "cw", all: []string{port, off}, where: map[string]string{"7999": "node/n1/21-no-effect.yamlnode/n2/21-no-effect.yaml"}}.
		derived(t, machineconfig.Given{Patches: []string{theirs + "/{{ .name }}/"}})

	madeByOthers{contract: "v1.13", roles: "cw", all: []string{"machine: {install: {diskSelector: {model: SYS}}}"}, where: map[string]string{
		"SYS": "all/20-settings.yaml", "/dev/sda": "node/n1/21-no-effect.yamlnode/n2/21-no-effect.yaml",
	}}.derived(t, machineconfig.Given{})
}

func TestI16TheDefaultDiskThatAnEarlierReleaseSharedIsNoInstallDisk(t *testing.T) {
	const disk = "machine:\n  install:\n    disk: /dev/sda\n"
	d := madeByOthers{contract: "v1.13", all: []string{ownDisk}}.derived(t, machineconfig.Given{})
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
			old.Files = slices.DeleteFunc(slices.Clone(d.Files), func(f machineconfig.DerivedFile) bool { return c.few && strings.HasPrefix(f.Path, "node/") })
			g := grow(t, old, "worker")
			write(t, filepath.Join(g.source.Inventory, "all", "20-settings.yaml"), disk)
			for file, text := range c.files {
				write(t, filepath.Join(g.source.Inventory, file), text)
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

var namedByDocument = inKind("HostnameConfig", "auto: \"off\"\nhostname: nNUMBER")

func TestANewNodeOfADHCPClusterUsesDHCPAndHasItsName(t *testing.T) {
	for name, c := range map[string]madeByOthers{
		"an interface":              {contract: "v1.13", all: []string{namedByDocument, "machine: {network: {interfaces: [{interface: eno1, dhcp: true}]}}"}},
		"a document":                {contract: "v1.14", all: []string{namedByDocument, inKind("DHCPv4Config", "name: eno1")}},
		"the default":               {contract: "v1.14", all: []string{namedByDocument}},
		"NICs with different names": {contract: "v1.13", all: []string{namedByDocument, "machine: {network: {interfaces: [{interface: enoNUMBER, dhcp: true}]}}"}},
		"one node":                  {contract: "v1.13", roles: "c", all: []string{namedByDocument}},
		"no hostnames":              {contract: "v1.14"},
		"no hostnames in v1alpha1":  {contract: "v1.10"},
	} {
		t.Run(name, func(t *testing.T) {
			d := c.derived(t, machineconfig.Given{})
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
	}.derived(t, machineconfig.Given{})
	for role, want := range map[string]int{"worker": 0, "controlplane": 1} {
		if got := grow(t, d, role).config(t).Addresses(); len(got) != want {
			t.Errorf("a %s has %v", role, got)
		}
	}
}

func TestValidationSaysThatANewNodeLacksDHCPOrAName(t *testing.T) {
	d := madeByOthers{contract: "v1.13", all: []string{namedByDocument}}.derived(t, machineconfig.Given{})
	g := grow(t, d, "worker")
	write(t, filepath.Join(g.source.Inventory, "all", "25-network.yaml.tmpl"), "# as earlier releases left it\n")
	for _, n := range g.nodes[1:] {
		write(t, filepath.Join(g.source.Inventory, "node", n.Name, "20-settings.yaml"), strings.Replace(namedByDocument, "nNUMBER", n.Name, 1))
	}
	for from, want := range map[string][]string{"": {"DHCP"}, "patches": {"hostname"}, "inventory": nil} {
		g.nodes[0].NetworkFrom = from
		hasOnly(t, g.said(inventory.RuleConfigLacks), want, []string{"DHCP", "hostname"})
	}
}

func TestASecondNodeHasTheModulesOfTheFirstOrIsToldOfThem(t *testing.T) {
	for contract, module := range map[string]string{"v1.13": "machine: {kernel: {modules: [{name: MODULE}]}}", "v1.14": inKind("KernelModuleConfig", "name: MODULE")} {
		for name, shared := range map[string]bool{"nbd": true, "nvidia": false} {
			d := madeByOthers{contract: contract, roles: "c", all: []string{strings.Replace(module, "MODULE", name, 1)}}.derived(t, machineconfig.Given{})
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
