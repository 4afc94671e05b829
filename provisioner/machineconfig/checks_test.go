package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

const (
	other = "b8e8fbbe1b520989e6c52c8dc8303070cb42095997e76e812fa8892393e1d176"
	disk  = "disk: /dev/sda, "
)

// rack returns a config that fits v1.13.9 with the vanilla schematic.
func rack(install string) string {
	return configtest.Whole("type: worker, kubelet: {image: 'ghcr.io/siderolabs/kubelet:v1.36.3'}, install: {" + install + "}")
}

var metalImage = "image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":v1.13.9'"

// checkCases have a config for a node of v1.13.9, the other fields of its file, the rule that must
// have a finding, and a part of the message.
var checkCases = map[string]struct {
	config, node string
	rule         inventory.Rule
	severity     inventory.Severity
	want         string
}{
	"sound":                         {config: rack(disk + metalImage)},
	"sound, FQDN":                   {config: rack(disk+metalImage) + "---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: node-01.example.com\n"},
	"sound, from a mirror":          {config: rack(disk + "image: 'registry.local:5000/talos/metal-installer/" + configtest.Vanilla + ":v1.13.9@sha256:00'")},
	"sound, older name":             {config: rack(disk + "image: 'factory.talos.dev/installer/" + configtest.Vanilla + ":v1.13.9'")},
	"sound, the release's":          {config: rack(disk + "image: 'ghcr.io/siderolabs/installer:v1.13.9'")},
	"sound, no image":               {config: rack(disk + "wipe: false")},
	"sound, arguments":              {config: rack(disk + "extraKernelArgs: [a=b], image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":v1.9.5'"), node: "talosVersion: v1.9.5\n", rule: inventory.RuleConfigKube, want: "Talos 1.9 supports Kubernetes 1.27 to 1.32"},
	"sound, its address":            {config: rack(disk+metalImage) + "---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses: [{address: 10.0.0.2/24}]\n", node: "ip: 10.0.0.2\nnetmask: 24\n"},
	"no machine.type":               {config: configtest.Whole("install: {" + disk + metalImage + "}"), rule: inventory.RuleConfigType, want: "stay in maintenance mode"},
	"a document alone":              {config: "apiVersion: v1alpha1\nkind: HostnameConfig\nhostname: node-01\n---\napiVersion: v1alpha1\nkind: UnattendedInstallConfig\ninstaller: {image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":v1.14.0'}\nprovisioning: {diskSelector: {match: 'true'}}\n", node: "talosVersion: v1.14.0\n", rule: inventory.RuleConfigType, want: "no machine.type"},
	"type init":                     {config: strings.NewReplacer("worker", "init", configtest.Authority+"}", configtest.Authority+", key: AAAA}").Replace(rack(disk + metalImage)), rule: inventory.RuleConfigType, want: "machine.type init"},
	"unknown type":                  {config: strings.Replace(rack(disk+metalImage), "worker", "hunter2", 1), rule: inventory.RuleConfigType, want: "machine.type that"},
	"hostname":                      {config: rack(disk+metalImage) + "---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: node-02\n", rule: inventory.RuleConfigHostname, want: "has the hostname node-02"},
	"hostname, older form":          {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, network: {hostname: node-02}", 1), rule: inventory.RuleConfigHostname, want: "node-02"},
	"no install":                    {config: configtest.Whole("type: worker"), rule: inventory.RuleConfigDisk, want: "installs nothing"},
	"no disk":                       {config: rack(metalImage), rule: inventory.RuleConfigDisk, want: "no disk"},
	"document of 1.14":              {config: configtest.Whole("type: worker") + "---\napiVersion: v1alpha1\nkind: UnattendedInstallConfig\ninstaller: {image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":v1.13.9'}\nprovisioning: {diskSelector: {match: 'true'}}\n", rule: inventory.RuleConfigDisk, want: "UnattendedInstallConfig, which Talos v1.13.9"},
	"version":                       {config: rack(disk + "image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":v1.12.0'"), rule: inventory.RuleConfigImage, want: "installs Talos v1.12.0, but talosVersion is v1.13.9 (_defaults.yaml:1)"},
	"latest":                        {config: rack(disk + "image: 'factory.talos.dev/metal-installer/" + configtest.Vanilla + ":latest'"), rule: inventory.RuleConfigImage, want: "whose tag is not a version"},
	"no tag":                        {config: rack(disk + "image: factory.talos.dev/metal-installer/" + configtest.Vanilla), rule: inventory.RuleConfigImage, want: "whose tag is not a version"},
	"schematic":                     {config: rack(disk + "image: 'factory.talos.dev/metal-installer/" + other + ":v1.13.9'"), rule: inventory.RuleConfigImage, want: "installs the schematic b8e8fbbe…, but schematicID is 37656798…"},
	"the release's, with a schema":  {config: rack(disk + "image: 'ghcr.io/siderolabs/installer:v1.13.9'"), node: "schematicID: " + other + "\n", rule: inventory.RuleConfigImage, want: "installs the schematic 37656798…, but schematicID is b8e8fbbe…"},
	"no image, with a schematic":    {config: rack(disk + "wipe: false"), node: "schematicID: " + other + "\n", rule: inventory.RuleConfigImage, want: "without the schematic's extensions"},
	"the release's, since 1.14":     {config: rack(disk + "image: 'ghcr.io/siderolabs/installer:v1.14.0'"), node: "talosVersion: v1.14.0\n", rule: inventory.RuleConfigImage, want: "no longer published since Talos 1.14"},
	"other platform":                {config: rack(disk + "image: 'factory.talos.dev/aws-installer/" + configtest.Vanilla + ":v1.13.9'"), rule: inventory.RuleConfigImage, want: "for aws"},
	"secure boot":                   {config: rack(disk + "image: 'factory.talos.dev/metal-installer-secureboot/" + configtest.Vanilla + ":v1.13.9'"), rule: inventory.RuleConfigImage, want: "secureBoot is false"},
	"no secure boot":                {config: rack(disk + metalImage), node: "secureBoot: true\nmac: 0c:c4:7a:00:00:01\n", rule: inventory.RuleConfigImage, want: "secureBoot is true"},
	"image of one's own":            {config: rack(disk + "image: 'registry.local/mine:v1.13.9'"), rule: inventory.RuleConfigImage, severity: inventory.Warning, want: "whose name is not that of a Talos installer"},
	"image without a schematic":     {config: rack(disk + "image: 'registry.local/metal-installer:v1.13.9'"), rule: inventory.RuleConfigImage, severity: inventory.Warning, want: "whose name does not contain the schematic"},
	"kubernetes":                    {config: strings.Replace(rack(disk+metalImage), "v1.36.3", "v1.37.0", 1), rule: inventory.RuleConfigKube, want: "has Kubernetes 1.37.0: Talos 1.13 supports Kubernetes 1.31 to 1.36"},
	"extraKernelArgs, grubUseUKI":   {config: rack(disk + "extraKernelArgs: [a=b], grubUseUKICmdline: true, " + metalImage), rule: inventory.RuleConfigArgs, want: "grubUseUKICmdline, which Talos v1.13.9"}, // devantler-tech/platform#2099
	"extraKernelArgs, before 1.12":  {config: strings.NewReplacer("v1.13.9", "v1.11.6", "1.36.3", "1.34.1").Replace(rack(disk + "extraKernelArgs: [a=b], " + metalImage)), node: "talosVersion: v1.11.6\n", rule: inventory.RuleConfigArgs, severity: inventory.Warning, want: "ignores"},
	"extraKernelArgs":               {config: rack(disk + "extraKernelArgs: [a=b], " + metalImage), rule: inventory.RuleConfigArgs, severity: inventory.Warning, want: "ignores on a machine with UEFI"},
	"variable in the path":          {config: strings.Replace(strings.Replace(rack(disk+"extraKernelArgs: ['talos.config=https://c/${uuid}'], "+metalImage), "v1.13.9", "v1.9.5", 1), "1.36.3", "1.32.3", 1), node: "talosVersion: v1.9.5\n", rule: inventory.RuleConfigArgs, want: "variable in the path"}, // siderolabs/talos#10225
	"variable in the query":         {config: strings.Replace(strings.Replace(rack(disk+"extraKernelArgs: ['talos.config=https://c/?u=${uuid}'], "+metalImage), "v1.13.9", "v1.9.5", 1), "1.36.3", "1.32.3", 1), node: "talosVersion: v1.9.5\n"},
	"talos.config besides":          {config: rack(disk + metalImage), node: "kernelArgs: talos.config=https://c/\n", rule: inventory.RuleConfigArgs, severity: inventory.Warning, want: "makes the machine fetch one itself"},
	"address":                       {config: rack(disk + metalImage), node: "ip: 10.0.0.2\nnetmask: 24\n", rule: inventory.RuleConfigAddress, severity: inventory.Warning, want: "ip 10.0.0.2 (k8s/node-01.yaml:1)"},
	"address in another place":      {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, certSANs: [10.0.0.2], network: {interfaces: [{interface: eth0, mtu: 9000}]}", 1), node: "ip: 10.0.0.2\nnetmask: 24\n", rule: inventory.RuleConfigAddress, severity: inventory.Warning, want: "by DHCP"},
	"a bond that is not defined":    {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, network: {interfaces: [{interface: bond0, dhcp: true}]}", 1), node: "kernelArgs: bond=bond0:a,b\n", rule: inventory.RuleConfigLink, want: "bond0"},
	"address that begins alike":     {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, network: {interfaces: [{interface: eth0, addresses: [10.0.0.20/24]}]}", 1), node: "ip: 10.0.0.2\nnetmask: 24\n", rule: inventory.RuleConfigAddress, severity: inventory.Warning, want: "10.0.0.20"},
	"sound, address of a VLAN":      {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, network: {interfaces: [{interface: eth0, vlans: [{vlanId: 7, addresses: [10.0.0.2/24]}]}]}", 1), node: "ip: 10.0.0.2\nnetmask: 24\n"},
	"sound, reserved in DHCP":       {config: strings.Replace(rack(disk+metalImage), "type: worker", "type: worker, network: {interfaces: [{interface: eth0, dhcp: true}]}", 1), node: "ip: 10.0.0.2\nnetmask: 24\n"},
	"address in the services":       {config: rack(disk+metalImage) + "---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses: [{address: 10.98.0.11/24}]\n", node: "ip: 10.98.0.11\nnetmask: 24\n", rule: inventory.RuleConfigSubnets, want: "service subnet 10.96.0.0/12, which contains the node's ip 10.98.0.11 (network 10.98.0.0/24)"},
	"address in the pods":           {config: strings.Replace(rack(disk+metalImage), "cluster: {", "cluster: {network: {podSubnets: [10.0.0.0/16]}, ", 1) + "---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses: [{address: 10.0.0.2/24}]\n", node: "ip: 10.0.0.2\nnetmask: 24\n", rule: inventory.RuleConfigSubnets, want: "has the pod subnet 10.0.0.0/16"},
	"sound, other services":         {config: strings.Replace(rack(disk+metalImage), "cluster: {", "cluster: {network: {serviceSubnets: [172.30.0.0/16]}, ", 1) + "---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses: [{address: 10.98.0.11/24}]\n", node: "ip: 10.98.0.11\nnetmask: 24\n"},
	"refused by Talos":              {config: rack(disk+metalImage) + "---\napiVersion: v1alpha1\nkind: HostnameConfig\n", rule: inventory.RuleConfigTalos, want: "either auto or hostname must be set"},
	"a warning of Talos":            {config: rack(disk + "extensions: [{image: x}], " + metalImage), rule: inventory.RuleConfigTalos, severity: inventory.Warning, want: "machine.install.extensions is deprecated"},
	"no certificate":                {config: strings.Replace(rack(disk+metalImage), configtest.Authority, "AAAA", 1), rule: inventory.RuleConfigPKI, want: "machine.ca.crt"},
	"encrypted":                     {config: "machine:\n  ca:\n    key: ENC[AES256_GCM,data:c3RvcmU=,type:str]\n", rule: inventory.RuleConfigSecret, want: "c.yaml:3: machine.ca.key is encrypted with sops"},
	"not YAML":                      {config: "[", rule: inventory.RuleConfigSyntax, want: "valid YAML"},
	"a template that needs a value": {config: "a: b", node: "machineConfig: ../../{{ .vlan }}.yaml\n", rule: inventory.RuleConfigTemplate, want: "no value for vlan"},
	"no file":                       {config: "a: b", node: "machineConfig: ../../none.yaml\n", rule: inventory.RuleConfigFile, want: "no such file"},
	"no talosconfig":                {config: rack(disk + metalImage), node: "talosconfig: ../../none\n", rule: inventory.RuleConfigFile, want: "no such file"},
	"a talosconfig that is none":    {config: rack(disk + metalImage), node: "talosconfig: ../../c.yaml\n", rule: inventory.RuleConfigSyntax, want: "current context"},
	"a patch that does not fit":     {config: "machine: {type: worker, hunter2: 1}\n", node: "configPatches: [../../c.yaml]\n", rule: inventory.RuleConfigPatch, want: "unknown keys"},
}

func TestChecksFindWhatIsWrongAndOnlyThat(t *testing.T) {
	t.Parallel()
	for name, tc := range checkCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := configtest.NewSite(t, map[string]string{
				"nodes/_defaults.yaml":   "talosVersion: v1.13.9\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../c.yaml\n",
				"nodes/k8s/node-01.yaml": tc.node, "c.yaml": tc.config,
			})
			findings := s.Check(t)
			if tc.rule == "" {
				if len(findings) > 0 {
					t.Errorf("findings:\n%s", findings)
				}
				return
			}
			if len(findings) != 1 || findings[0].Rule != tc.rule || findings[0].Severity != tc.severity || findings[0].File == "" || findings[0].Line == 0 || findings[0].Field == "" {
				t.Fatalf("findings:\n%s", findings)
			}
			configtest.Contains(t, findings[0].Message, tc.want)
			if strings.Contains(findings.String(), "hunter2") && tc.rule != inventory.RuleConfigPatch {
				t.Errorf("a value of the config is repeated: %s", findings)
			}
		})
	}
}

// Every rule about machine configs needs a case.
func TestEveryRuleAboutConfigsHasACase(t *testing.T) {
	t.Parallel()
	found := map[inventory.Rule]bool{ // they have their own tests
		inventory.RuleConfigPKI: true, inventory.RuleConfigClient: true, inventory.RuleConfigUnfilled: true, inventory.RuleConfigCreate: true,
		inventory.RuleConfigFirewall: true, inventory.RuleConfigTPM: true, inventory.RuleConfigExempt: true, inventory.RuleConfigInputs: true, inventory.RuleConfigUnchecked: true,
		inventory.RuleConfigMissing: true, inventory.RuleConfigUnread: true, inventory.RuleConfigLimit: true, inventory.RuleConfigShared: true,
		inventory.RuleConfigRestricted: true, inventory.RuleConfigLacks: true, inventory.RuleConfigUnfinished: true,
		inventory.RuleConfigManifest: true, inventory.RuleConfigEtcd: true, inventory.RuleConfigIncomplete: true, inventory.RuleConfigOverridden: true,
	}
	for _, tc := range checkCases {
		found[tc.rule] = true
	}
	for _, r := range inventory.Rules() {
		if strings.HasPrefix(string(r.Rule), "config-") && !found[r.Rule] {
			t.Errorf("%s has no case", r.Rule)
		}
	}
}

// siderolabs/talos#9241: with the talosconfig of another cluster, a node is installed but cannot be
// reached afterwards.
func TestConfigsOfDifferentClustersAreTold(t *testing.T) {
	t.Parallel()
	config := func(ca string) string {
		return strings.Replace(rack(disk+metalImage), configtest.Authority, ca, 1)
	}
	talosconfig := func(ca string) string {
		return "context: k8s\ncontexts: {k8s: {endpoints: [10.0.0.1], ca: " + ca + ", crt: hunter2, key: hunter2}}\n"
	}
	s := configtest.NewSite(t, map[string]string{
		"nodes/_defaults.yaml": "talosVersion: v1.13.9\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../{{ .name }}.yaml\ntalosconfig: ../{{ .cluster }}.talosconfig\n",
		"nodes/a/n1.yaml":      "", "nodes/a/n2.yaml": "", "nodes/b/n3.yaml": "", "nodes/c/n4.yaml": "",
		"n1.yaml": config(configtest.Authority), "n2.yaml": config(configtest.Stranger), "n3.yaml": config(configtest.Stranger), "n4.yaml": config(configtest.Authority),
		"a.talosconfig": talosconfig(configtest.Authority), "b.talosconfig": talosconfig(configtest.Authority), "c.talosconfig": talosconfig(configtest.Authority),
	})
	findings := s.Check(t)
	if len(findings) != 2 || findings[0].Rule != inventory.RuleConfigPKI || findings[1].Rule != inventory.RuleConfigPKI {
		t.Fatalf("findings:\n%s", findings)
	}
	configtest.Contains(t, findings.String(), "the talosconfig of a/n2 belongs to a different cluster", "the talosconfig of b/n3 belongs to a different cluster")
	s = configtest.NewSite(t, map[string]string{
		"nodes/_defaults.yaml": "talosVersion: v1.13.9\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../{{ .name }}.yaml\n",
		"nodes/a/n1.yaml":      "", "nodes/a/n2.yaml": "", "n1.yaml": config(configtest.Authority), "n2.yaml": config(configtest.Stranger),
	})
	configtest.Contains(t, s.Check(t).String(), "the machine config of a/n2 belongs to a different cluster than that of a/n1")
}
