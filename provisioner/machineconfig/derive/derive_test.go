package derive_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

// madeByOthers is a cluster as talosctl makes it. In its patches, NUMBER is the number of the node.
type madeByOthers struct {
	contract           string
	all, controlPlanes []string
	// roles has a c or a w for each node, by default ccww. own are the patches of single nodes, by their numbers.
	roles string
	own   map[int]string
	// where has the file in which each text must stand, and in no other.
	where map[string]string
	// inventory changes what the inventory has for each node.
	inventory func(*inventory.Node)
}

// running returns the nodes. Their Talos is newer than their configs.
func (c madeByOthers) running(t *testing.T) []derive.RunningNode {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	contract, err := config.ParseContractFromVersion(c.contract)
	must(err)
	bundle, err := secrets.NewBundle(secrets.NewClock(), contract, secrets.WithECDSAServiceAccountKey())
	must(err)
	input, err := generate.NewInput("prod", "https://10.0.0.10:6443", "1.35.2", generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract),
		generate.WithInstallDisk("/dev/sda"), generate.WithInstallImage("ghcr.io/siderolabs/installer:"+c.contract+".77"))
	must(err)
	if c.roles == "" {
		c.roles = "ccww"
	}
	nodes := make([]derive.RunningNode, 0, len(c.roles))
	for i, letter := range c.roles {
		kind := map[rune]machine.Type{'c': machine.TypeControlPlane, 'w': machine.TypeWorker}[letter]
		provider, err := input.Config(kind)
		must(err)
		patched, texts := configpatcher.WithConfig(provider), c.all
		if kind == machine.TypeControlPlane {
			texts = append(texts[:len(texts):len(texts)], c.controlPlanes...)
		}
		if own := c.own[i+1]; own != "" {
			texts = append(texts[:len(texts):len(texts)], own)
		}
		for _, text := range texts {
			patch, err := configpatcher.LoadPatch([]byte(strings.ReplaceAll(text, "NUMBER", fmt.Sprint(i+1))))
			must(err)
			patched, err = configpatcher.Apply(patched, []configpatcher.Patch{patch})
			must(err)
		}
		data, err := patched.Bytes()
		must(err)
		parsed, err := machineconfig.Parse(data)
		must(err)
		nodes = append(nodes, derive.RunningNode{Config: parsed, Node: inventory.Node{
			Cluster: "prod", Name: fmt.Sprint("n", i+1), IP: fmt.Sprint("10.0.0.", i+1), TalosVersion: "v1.14.1", KubernetesVersion: "v1.35.2",
			Netmask: "24", Gateway: "10.0.0.254", MACs: []string{fmt.Sprint("0c:c4:7a:00:01:0", i+1), fmt.Sprint("0c:c4:7a:00:02:0", i+1)},
		}})
		if c.inventory != nil {
			c.inventory(&nodes[i].Node)
		}
	}
	return nodes
}

var clustersOfOthers = map[string]madeByOthers{
	"defaults with automatic hostnames": {contract: "v1.13"},
	"one document": {
		contract: "v1.7",
		all: []string{`machine:
  network:
    hostname: nNUMBER.example.net
    interfaces:
    - interface: bond0
      bond: {mode: 802.3ad, interfaces: [eno1, eno2]}
      vlans: [{vlanId: 40, addresses: [10.0.0.NUMBER/24]}]
  install: {diskSelector: {serial: DISK-NUMBER}}
  sysctls: {vm.nr_hugepages: "512"}
  nodeLabels: {rack: rack-NUMBER, empty: ""}
  kubelet: {image: "mirror.example.net/kubelet:v1.35.2-fat", extraArgs: {some-token: hunter1}}
  features: {kubePrism: {enabled: false, port: {$patch: delete}}}
  env: {https_proxy: hunter2}
  files: [{path: /var/x, op: create, permissions: 0o600, content: "{{ hunter3 }}"}]
  registries:
    mirrors: {docker.io: {endpoints: ["https://me:hunter4@mirror.example.net"]}}
    config: {ghcr.io: {auth: {username: me, password: hunter5}}}
  systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, static: {passphrase: hunter6}}, {slot: 1, nodeID: {}}]}}
cluster:
  network: {cni: {name: none}, podSubnets: [172.20.0.0/16]}
  discovery: {enabled: false}`},
		controlPlanes: []string{
			"cluster: {apiServer: {admissionControl: {$patch: delete}, certSANs: {$patch: delete}, auditPolicy: {$patch: delete}}}",
			`machine: {network: {interfaces: [{interface: bond0, vlans: [{vlanId: 40, vip: {ip: 10.0.0.10}}]}]}}
cluster:
  aescbcEncryptionSecret: hunter7
  proxy: {disabled: true}
  apiServer: {certSANs: [k8s.example.net], auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}
  inlineManifests: [{name: x, contents: hunter8}]`,
		},
		where: map[string]string{
			"vm.nr_hugepages": "all/20-settings.yaml", "name: none": "all/20-settings.yaml", "kubelet:{{ .kubernetesVersion }}-fat": "all/30-images.yaml.tmpl",
			"hunter6": "all/40-secrets.yaml", "hunter8": "controlplane/40-secrets.yaml", "admissionControl": "controlplane/10-removed.yaml",
			"k8s.example.net": "controlplane/20-settings.yaml", "}}.example.net": "all/25-network.yaml.tmpl", "10.0.0.10": "controlplane/25-network.yaml.tmpl", "DISK-4": "node/n4/20-settings.yaml",
		},
	},
	"documents for the network": {
		contract: "v1.13",
		all: []string{
			configtest.InKind("HostnameConfig", "$patch: delete"), configtest.InKind("HostnameConfig", "hostname: nNUMBER"),
			configtest.InKind("LinkAliasConfig", "name: z\nselector: {match: link.driver == 'ice'}"), configtest.InKind("LinkAliasConfig", "name: a\nselector: {match: link.driver == 'igb'}"),
			configtest.InKind("BondConfig", "name: bond0\nlinks: [z, a]\nbondMode: 802.3ad"), configtest.InKind("VLANConfig", "name: bond0.40\nvlanID: 40\nparent: bond0\naddresses: [{address: 10.0.0.NUMBER/24}]"),
			configtest.InKind("WireguardConfig", "name: wg0\nprivateKey: hunterNUMBER"), configtest.InKind("ExtensionServiceConfig", "name: tailscale\nenvironment: [TS=hunter5]"),
			configtest.InKind("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: '!system_disk'}, minSize: 10GiB}"),
			configtest.InKind("VolumeConfig", "name: STATE\nencryption: {provider: luks2, keys: [{slot: 0, static: {passphrase: hunter6}}]}"),
		},
		controlPlanes: []string{
			configtest.InKind("Layer2VIPConfig", "name: 10.0.0.10\nlink: bond0.40"), `machine: {nodeLabels: {$patch: delete}}
cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {exemptions: {namespaces: [storage]}}}]}}`,
		},
		where: map[string]string{"UserVolumeConfig": "all/20-settings.yaml", "hunter3": "node/n3/40-secrets.yaml", "hostname:": "all/25-network.yaml.tmpl", "storage": "controlplane/20-settings.yaml"},
	},
	"defaults with expressions": {contract: "v1.14", all: []string{
		configtest.InKind("UnattendedInstallConfig", `provisioning: {wipe: true, diskSelector: {match: disk.dev_path == "/dev/sdb"}}`),
		configtest.InKind("VolumeConfig", "name: EPHEMERAL\nprovisioning: {diskSelector: {match: system_disk}, maxSize: NUMBER0GiB}"),
	}},
	"documents for Kubernetes": {
		contract: "v1.14",
		all: []string{
			configtest.InKind("KubeletConfig", "image: mirror.example.net/kubelet:v1.35.2"), configtest.InKind("SysctlConfig", `params: {vm.nr_hugepages: "512"}`),
			configtest.InKind("UnattendedInstallConfig", `provisioning: {diskSelector: {match: disk.serial == "DISK-NUMBER"}}`), configtest.InKind("DiscoveryServiceConfig", "name: default\n$patch: delete"),
			configtest.InKind("KubeNetworkConfig", "podSubnets: [172.20.0.0/16]"), configtest.InKind("RegistryAuthConfig", "name: ghcr.io\nusername: me\npassword: hunter1"),
		},
		controlPlanes: []string{
			configtest.InKind("KubeFlannelCNIConfig", "$patch: delete"), configtest.InKind("KubeAuthorizerConfig", "name: node\n$patch: delete"), configtest.InKind("KubeAuthorizerConfig", "name: node\ntype: Node"),
			configtest.InKind("KubeInlineManifestConfig", "name: x\nmanifest: hunter2"),
		},
		where: map[string]string{"KubeFlannelCNIConfig": "controlplane/10-removed.yaml", "172.20.0.0/16": "all/20-settings.yaml", "mirror.example.net": "all/30-images.yaml.tmpl", "DISK-3": "node/n3/20-settings.yaml"},
	},
}

// withFiles writes the files, and returns a node that names them.
func withFiles(t *testing.T, d derive.Derivation, n inventory.Node) (_ inventory.Node, dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, f := range d.Files {
		configtest.Write(t, filepath.Join(dir, f.Path), string(f.Data))
	}
	n.SecretsBundle, n.ConfigPatches = d.Files[0].Path, derive.PatchFolders()
	return n, dir
}

// regenerated returns the config of a node as any command would read it.
func regenerated(t *testing.T, d derive.Derivation, n inventory.Node) machineconfig.Config {
	t.Helper()
	n, dir := withFiles(t, d, n)
	c, _, err := machineconfig.Source{Inventory: dir}.Read(n)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDerivedFilesGenerateTheRunningConfigs(t *testing.T) {
	needs.NoRace(t)
	for name, c := range clustersOfOthers {
		t.Run(name, func(t *testing.T) {
			running := c.running(t)
			d, err := derive.Patches(running)
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range d.Nodes {
				if r.Node.VersionContract != c.contract {
					t.Errorf("%s has the contract %s, want %s", r.Node.Name, r.Node.VersionContract, c.contract)
				}
				// The library compares here, so that a fault of compare.Configs cannot hide one of this package.
				got := regenerated(t, d, r.Node)
				before, errBefore := configloader.NewFromBytes([]byte(strings.Replace(string(running[i].Config.Data()), running[i].Config.Install().Image, machineconfig.InstallerImage("v1.14.1", "", false), 1)))
				after, errAfter := configloader.NewFromBytes(got.Data())
				if errBefore != nil || errAfter != nil {
					t.Fatal(errBefore, errAfter)
				}
				if patches, err := configdiff.Patch(before, after); err != nil || len(patches) > 0 {
					t.Errorf("%s differs (%v):\n%s", r.Node.Name, err, cmp.Diff(string(running[i].Config.Data()), string(got.Data())))
				}
			}
			c.checkFiles(t, d.Files)
			overridesNothing(t, d)
		})
	}
}

var ofOneNode = regexp.MustCompile(`\bn\d\b|10\.\d+\.0\.[1-9]/|0c:?c4:?7a`)

func (c madeByOthers) checkFiles(t *testing.T, files []derive.DerivedFile) {
	t.Helper()
	where := map[string]string{}
	for _, f := range files[1:] {
		text := string(f.Data)
		t.Logf("%s\n%s", f.Path, text)
		for wanted := range c.where {
			if strings.Contains(text, wanted) {
				where[wanted] += f.Path
			}
		}
		if f.Secret != strings.Contains(text, "hunter") {
			t.Errorf("%s is secret: %t", f.Path, f.Secret)
		}
		if strings.Contains(text, "1.35.2") || strings.Contains(text, "installer") {
			t.Errorf("%s has a version", f.Path)
		}
		if !strings.HasPrefix(f.Path, "node/") && ofOneNode.MatchString(text) {
			t.Errorf("%s would give the name or the address of a node to a new one", f.Path)
		}
	}
	if diff := cmp.Diff(c.where, where); len(c.where) > 0 && diff != "" {
		t.Errorf("places (-want +got):\n%s", diff)
	}
	if len(c.all)+len(c.own) == 0 && len(files) != 3 {
		t.Errorf("the defaults give %d files, want the bundle, one patch without content, and the hostname of new nodes", len(files))
	}
}

func TestANodeOfTheTypeInitIsDerivedAsAControlPlane(t *testing.T) {
	d, err := derive.Patches(madeByOthers{contract: "v1.10", controlPlanes: []string{"machine: {type: init}"}}.running(t))
	if err != nil {
		t.Fatal(err)
	}
	if got := regenerated(t, d, d.Nodes[0].Node).MachineType(); got != "controlplane" {
		t.Errorf("the type is %s", got)
	}
}

func TestI9AConfigThatPatchesCannotCarryIsRefusedWithoutItsValues(t *testing.T) {
	running := madeByOthers{contract: "v1.13"}.running(t)
	var err error
	if running[3].Config, err = machineconfig.Parse(fmt.Appendf(nil, "%s---\n%s", running[3].Config.Data(), configtest.InKind("FutureConfig", "password: hunter2"))); err != nil {
		t.Fatal(err)
	}
	_, err = derive.Patches(running)
	if text := fmt.Sprint(err); !strings.Contains(text, "n4") || !strings.Contains(text, "FutureConfig") || strings.Contains(text, "hunter2") {
		t.Errorf("the error is %v", err)
	}
}
