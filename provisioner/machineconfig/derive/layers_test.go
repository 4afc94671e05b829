package derive_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/talos"
)

// derived checks where the texts of a cluster stand.
func (c madeByOthers) derived(t *testing.T, given derive.Given) derive.Derivation {
	t.Helper()
	needs.NoRace(t)
	d, err := given.Derive(c.running(t))
	if err != nil {
		t.Fatal(err)
	}
	if c.checkFiles(t, d.Files); len(given.Patches) == 0 {
		overridesNothing(t, d)
	}
	return d
}

// added returns the config of a worker that has only its identity and its address, and fails if it is not valid.
func added(t *testing.T, d derive.Derivation) (inventory.Node, string) {
	t.Helper()
	n := d.Nodes[0].Node
	n.Name, n.IP, n.Labels, n.MACs = "n77", "10.0.0.77", map[string]string{"role": "worker"}, []string{"0C-C4-7A-00-01-77", "0c:c4:7a:00:02:77"}
	if n.InstallDisk = "/dev/sda"; !d.SharesNetwork {
		n.NetworkFrom = ""
	}
	n, dir := withFiles(t, d, n)
	c, _, err := machineconfig.Source{Inventory: dir}.Render(n)
	if err != nil {
		t.Fatal(err)
	}
	return n, string(c.Data())
}

func hasOnly(t *testing.T, config string, wanted, unwanted []string) {
	t.Helper()
	for _, text := range slices.Concat(wanted, unwanted) {
		if strings.Contains(config, text) != slices.Contains(wanted, text) {
			t.Errorf("the config has %q: %t", text, !slices.Contains(wanted, text))
		}
	}
}

func TestAConfigWithoutDebugAndPersistIsDerived(t *testing.T) {
	running := madeByOthers{contract: "v1.13"}.running(t)
	for i, r := range running {
		text := strings.NewReplacer("debug: false\n", "", "persist: true\n", "").Replace(string(r.Config.Data()))
		var err error
		if running[i].Config, err = machineconfig.Parse([]byte(text)); err != nil || text == string(r.Config.Data()) {
			t.Fatal("the keys are not removed", err)
		}
	}
	d, err := derive.Patches(running)
	if err != nil {
		t.Fatal(err)
	}
	hasOnly(t, string(regenerated(t, d, d.Nodes[3].Node).Data()), nil, []string{"debug:", "persist:"})
}

func TestWhatMostWorkersHaveStandsOnceAndHardwareStaysWithItsNode(t *testing.T) {
	const mount = "machine: {kubelet: {extraMounts: [{destination: /var/mnt/a, type: bind, source: /var/mnt/a}]}, nodeLabels: {zone: east}}"
	const gpu = "machine: {kernel: {modules: [{name: nvidia}]}, install: {diskSelector: {serial: S1}}, sysctls: {vm.nr_hugepages: '512'}}"
	d := madeByOthers{
		contract: "v1.13", roles: "cwww", own: map[int]string{2: mount, 3: mount, 4: "machine: {nodeLabels: {zone: west}}"},
		where: map[string]string{"source: /var/mnt/a": "worker/20-settings.yaml", "$patch": "node/n4/10-removed.yaml", "east": "node/n2/20-settings.yamlnode/n3/20-settings.yaml"},
	}.derived(t, derive.Given{})
	_, config := added(t, d)
	hasOnly(t, config, []string{"/var/mnt/a"}, []string{"zone:"})

	madeByOthers{
		contract: "v1.13", roles: "cw", own: map[int]string{2: gpu},
		where: map[string]string{"nvidia": "node/n2/20-settings.yaml", "serial": "node/n2/20-settings.yaml", "hugepages": "worker/20-settings.yaml"},
	}.derived(t, derive.Given{})
}

var linksOfOthers = map[string][]string{
	"v1.10": {`machine:
  sysctls: {vm.nr_hugepages: "512"}
  nodeLabels: {$patch: delete}
  features: {kubernetesTalosAPIAccess: {enabled: true, allowedRoles: ["os:reader"]}}
  network:
    hostname: nNUMBER.example.net
    interfaces:
    - interface: bond0
      mtu: 9000
      bond: {mode: 802.3ad, deviceSelectors: [{permanentAddr: "0c:c4:7a:00:01:0NUMBER"}, {permanentAddr: "0c:c4:7a:00:02:0NUMBER"}]}
      vlans:
      - {vlanId: 40, addresses: [10.0.0.NUMBER/24], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.254}], vip: {ip: 10.0.0.10}}
      - {vlanId: 50, addresses: [10.50.0.NUMBER/24]}
cluster: {etcd: {advertisedSubnets: [10.0.0.0/24]}, apiServer: {admissionControl: {$patch: delete}}}`},
	"v1.14": {
		configtest.InKind("SysctlConfig", `params: {vm.nr_hugepages: "512"}`), "cluster: {etcd: {advertisedSubnets: [10.0.0.0/24]}}", configtest.InKind("KubeFlannelCNIConfig", "$patch: delete"),
		configtest.InKind("KubeInlineManifestConfig", "name: x\nmanifest: 'kind: Namespace # hunter1'"), configtest.InKind("HostnameConfig", "$patch: delete"), configtest.InKind("HostnameConfig", "hostname: nNUMBER.example.net"),
		configtest.InKind("LinkAliasConfig", `name: a`+"\n"+`selector: {match: 'mac(link.permanent_addr) == "0c:c4:7a:00:01:0NUMBER"'}`),
		configtest.InKind("BondConfig", "name: bond0\nlinks: [a, enx0cc47a00020NUMBER]\nbondMode: 802.3ad\nmtu: 9000"),
		configtest.InKind("VLANConfig", "name: bond0.40\nvlanID: 40\nparent: bond0\naddresses: [{address: 10.0.0.NUMBER/24}]\nroutes: [{gateway: 10.0.0.254}]"),
		configtest.InKind("VLANConfig", "name: bond0.50\nvlanID: 50\nparent: bond0\naddresses: [{address: 10.50.0.NUMBER/24}]"), configtest.InKind("Layer2VIPConfig", "name: 10.0.0.10\nlink: bond0.40"),
	},
}

func TestAWorkerGetsTheLinksAndNotTheRoleOfControlPlanes(t *testing.T) {
	for contract, patches := range linksOfOthers {
		t.Run(contract, func(t *testing.T) {
			d := madeByOthers{contract: contract, roles: "ccc", all: patches, where: map[string]string{
				"9000": "all/25-network.yaml.tmpl", "10.0.0.10": "controlplane/25-network.yaml.tmpl", "10.50.0.2": "node/n2/20-settings.yaml",
				"advertisedSubnets": "controlplane/20-settings.yaml", "hugepages": "all/20-settings.yaml",
			}}.derived(t, derive.Given{})
			for _, f := range d.Files {
				if strings.HasPrefix(f.Path, "controlplane/25") {
					hasOnly(t, string(f.Data), nil, []string{": 50"})
				}
			}
			n, config := added(t, d)
			hasOnly(t, config, []string{"n77.example.net", "10.0.0.77/24", "10.0.0.254", "mtu: 9000", ": 50\n", "0c:c4:7a:00:01:77", "hugepages"}, []string{"10.50.0.", "ip: 10.0.0.10", "VIPConfig"})

			// The inventory can still give a node another network.
			n.NetworkFrom = ""
			hasOnly(t, string(regenerated(t, d, n).Data()), []string{"10.0.0.77/24"}, []string{"bond0"})

			present := []talos.Link{
				{Name: "eno1", MAC: "0c:c4:7a:00:01:01", Physical: true, Master: "bond0"}, {Name: "eth1", MAC: "0c:c4:7a:00:02:01", Physical: true, Master: "bond0"},
				{Name: "eno3", MAC: "0c:c4:7a:00:03:01", Physical: true},
			}
			bare, runs := inventory.Node{IP: "10.0.0.1", Netmask: "24"}, d.Nodes[0].Config
			boots := runs.WithUplink(bare, present)
			second := map[string]string{"v1.10": "0c:c4:7a:00:02:01", "v1.14": "enx0cc47a000201"}[contract]
			if got, want := fmt.Sprintln(boots.Gateway, boots.VLAN, boots.MTU, boots.Bond), "10.0.0.254 40 9000 {[eno1 "+second+"] 802.3ad}\n"; got != want {
				t.Errorf("it boots with %s, want %s", got, want)
			}
			noBond, noVLAN := boots, boots
			noBond.Bond, noVLAN.VLAN = inventory.Bond{}, ""
			for i, n := range []inventory.Node{boots, noBond, noVLAN} {
				if _, err := runs.CheckBoot(n); (err != nil) != (i > 0) {
					t.Errorf("with the VLAN %q and the bond %v, the error is %v", n.VLAN, n.Bond, err)
				}
			}
		})
	}
}

func TestANodeThatDiffersDoesNotKeepTheOthersFromSharing(t *testing.T) {
	const bond = "machine: {network: {hostname: nNUMBER, interfaces: [{interface: bond0, dhcp: true, bond: {mode: active-backup, interfaces: [eno1, eno2]}}]}}\n---\n"
	volume := func(size string) string {
		return configtest.InKind("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: system_disk}, minSize: "+size+"}")
	}
	usual := bond + volume("1GiB")
	d := madeByOthers{
		contract: "v1.11", roles: "cwww", all: []string{"machine: {registries: {config: {a.io: {auth: {password: hunter2}}}}}"},
		own:   map[int]string{1: usual, 2: usual, 3: usual, 4: "machine: {network: {interfaces: [{interface: eno3, addresses: [10.0.0.4/24]}]}}\n---\n" + volume("2GiB")},
		where: map[string]string{"bond0": "all/25-network.yaml.tmpl", "eno3": "node/n4/26-inventory.yaml.tmpl", "1GiB": "all/20-settings.yaml", "2GiB": "node/n4/20-settings.yaml"},
	}.derived(t, derive.Given{})
	_, config := added(t, d)
	hasOnly(t, config, []string{"bond0", "hostname: n77", "1GiB"}, []string{"10.0.0.77"})
}

func TestValidationNamesWhatANewNodeLacks(t *testing.T) {
	const mount = "machine: {kubelet: {extraMounts: [{destination: /var/mnt/NUMBER, type: bind, source: /var/mnt/a}]}, sysctls: {vm.a: b}}\n---\n"
	volume := mount + configtest.InKind("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: disk.serial == 'SNUMBER'}, minSize: 1GiB}")
	d := madeByOthers{
		contract: "v1.13", roles: "cwwww", own: map[int]string{2: volume, 3: volume, 4: volume},
		all: []string{"machine: {network: {interfaces: [{interface: eno1, addresses: [10.0.0.NUMBER/24], vlans: [{vlanId: 50, addresses: [10.50.0.NUMBER/24]}]}]}}"},
	}.derived(t, derive.Given{})
	n, _ := added(t, d)
	n, dir := withFiles(t, d, n)
	n.Install = true
	nodes := append(make([]inventory.Node, 0, 1+len(d.Nodes)), n)
	for _, r := range d.Nodes {
		r.Node.SecretsBundle, r.Node.ConfigPatches, r.Node.Install = n.SecretsBundle, n.ConfigPatches, r.Node.Name == "n2"
		nodes = append(nodes, r.Node)
	}
	findings := slices.DeleteFunc(new(machineconfig.Reviewer).Check(machineconfig.Source{Inventory: dir}, nodes), func(f inventory.Finding) bool { return f.Rule != inventory.RuleConfigLacks })
	if len(findings) != 1 {
		t.Fatalf("the findings are %v", findings)
	}
	hasOnly(t, findings[0].Message, []string{"n77", "address on the VLAN 50", "UserVolumeConfig[data]", "machine.kubelet.extraMounts"}, []string{"minSize", "vm.a", ", the VLAN"})
}

func TestOnlySecretsAreProtected(t *testing.T) {
	const plain, secret = "all/20-settings.yaml", "all/40-secrets.yaml"
	c := madeByOthers{contract: "v1.11", all: []string{`machine:
  certSANs: [talos.example.net]
  files:
  - {path: /etc/cri/conf.d/20-customization.part, op: create, content: "[plugins.\"io.containerd.cri.v1.images\"]\n  discard_unpacked_layers = false\n"}
  - {path: /var/login, op: create, content: "[a]\nuser = me\npass = hunter1\n"}
  - {path: /etc/nfsmount.conf, op: overwrite, content: "[ NFSMount_Global_Options ]\nnfsvers=4.2\n"}
  - {path: /var/snmpd.conf, op: create, content: "community = hunterC\n"}
  - {path: /var/agent.yaml, op: create, content: "license: hunterL\n"}
  - {path: /var/bgp.yaml, op: create, content: "md5: hunterM\n"}
  env: {no_proxy: "localhost,10.0.0.0/8", API: hunter2}
  logging: {destinations: [{endpoint: "udp://logs.example.net:514/", format: json_lines}]}
  systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, tpm: {}}]}}
  kernel: {modules: [{name: wireguard}]}
  registries: {mirrors: {docker.io: {endpoints: ["https://mirror.example.net/v2/dockerhub", "https://mirror.example.net/t/hunter3a9f/v2"]}}}
  nodeAnnotations: {hook: "https://chat.example.net/hooks/T01/hunterXkQzPwLmNbVcRtYu", owner: team one}
  udev: {rules: ['KERNEL=="renderD*", GROUP="44"', 'RUN+="/bin/curl -u me:hunter4 http://a"']}
cluster:
  network: {cni: {name: custom, urls: ["https://git.example.net/raw/glpat-hunter5Zx81Kq/cni.yaml"]}}
  extraManifests: ["https://github.com/external-secrets/external-secrets/releases/download/v0.9.1/crds.yaml"]
  apiServer: {extraArgs: {feature-gates: "ServiceAccountTokenNodeBinding=true,MutatingAdmissionPolicy=true", oidc-client-secret: hunter6}}
  scheduler: {config: {profiles: [{pluginConfig: [{name: PodTopologySpread, args: {defaultConstraints: [{topologyKey: kubernetes.io/hostname}]}}]}]}}`,
	}, where: map[string]string{
		"discard_unpacked": secret, "hunter1": secret, "nfsvers": secret, "no_proxy": secret, "hunterC": secret, "hunterL": secret, "hunterM": secret,
		"hunter2": secret, "logs.example": plain, "tpm": plain,
		"wireguard": plain, "dockerhub": plain, "hunter3": secret, "hunterX": secret, "team one": plain, "renderD": plain, "hunter4": secret, "hunter5": secret,
		"crds.yaml": plain, "feature-gates": plain, "hunter6": secret, "topologyKey": plain, "talos.example": plain,
	}}
	d := c.derived(t, derive.Given{})
	want := []string{
		"cluster.apiServer.extraArgs.feature-gates", "cluster.extraManifests", "machine.certSANs", "machine.logging.destinations.endpoint",
		"machine.nodeAnnotations.owner", "machine.registries.mirrors.docker.io.endpoints", "machine.udev.rules",
	}
	if diff := cmp.Diff(want, d.Files[1].Review); diff != "" {
		t.Errorf("the keys to review in %s (-want +got):\n%s", d.Files[1].Path, diff)
	}

	c = madeByOthers{contract: "v1.11", all: []string{"machine: {certSANs: [hunter.example.net], env: {MODE: fast}, registries: {config: {a.io: {auth: {password: hunter2}}}}}"}}
	c.where = map[string]string{"hunter.example": secret, "MODE": plain, "hunter2": secret}
	c.derived(t, derive.Given{Secret: []string{"machine.certSANs"}, Plain: []string{"machine.env", "machine.registries"}})
	if _, err := (derive.Given{Secret: []string{"machine.certSAN"}}).Derive(c.running(t)); err == nil {
		t.Error("a misspelt key is accepted")
	}
}

func TestGivenFilesLeaveOnlyTheRestToDerive(t *testing.T) {
	needs.NoRace(t)
	const theirs = "machine: {certSANs: [a.example.net], install: {grubUseUKICmdline: {$patch: delete}}}\n---\napiVersion: v1alpha1\nkind: HostnameConfig\n$patch: delete\n"
	c := madeByOthers{contract: "v1.13", all: []string{theirs, "machine: {certSANs: [b.example.net]}"}}
	running, dir := c.running(t), t.TempDir()
	bundleOf := func(running []derive.RunningNode) *machineconfig.Secrets {
		d, err := derive.Patches(running)
		if err != nil {
			t.Fatal(err)
		}
		configtest.Write(t, filepath.Join(dir, "bundle"), string(d.Files[0].Data))
		secrets, err := machineconfig.ReadSecrets(filepath.Join(dir, "bundle"))
		if err != nil {
			t.Fatal(err)
		}
		return secrets
	}
	configtest.Write(t, filepath.Join(dir, "all", "theirs.yaml"), theirs)
	given := derive.Given{Secrets: bundleOf(running), Patches: []string{dir + "/all/"}, VersionContract: "v1.13"}
	d, err := given.Derive(running)
	if err != nil || len(d.Files) != 3 || d.Nodes[0].Node.VersionContract != "v1.13" {
		t.Fatalf("there are %d files: %v", len(d.Files), err)
	}
	hasOnly(t, string(d.Files[1].Data), []string{"b.example.net"}, []string{"a.example.net"})

	// A list in another order is set anew, and what git did not have stays out of it.
	configtest.Write(t, filepath.Join(dir, ".gitignore"), "/all/theirs.yaml\n")
	configtest.Write(t, filepath.Join(dir, "all", "theirs.yaml"), "machine: {certSANs: [b.example.net]}")
	given.Inventory = filepath.Join(dir, "nodes")
	if d, err = given.Derive(running); err != nil {
		t.Fatal(err)
	}
	for _, f := range d.Files[1:] {
		if f.Secret != strings.Contains(string(f.Data), "b.example.net") {
			t.Errorf("%s is secret: %t", f.Path, f.Secret)
		}
	}
	given.Secrets = bundleOf(c.running(t))
	if _, err := given.Derive(running); err == nil {
		t.Error("the bundle of another cluster is accepted")
	}
}
