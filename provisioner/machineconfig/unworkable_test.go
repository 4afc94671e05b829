package machineconfig_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// patchedSite has one control plane, whose config is generated for the contract of its version.
func patchedSite(t *testing.T, version, node, patch string) configtest.Site {
	t.Helper()
	secrets, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(node, "labels:") {
		node += "labels: {role: controlplane}\n"
	}
	contract, kubernetes := version[:strings.LastIndex(version, ".")], "v1.32.3"
	if contract == "v1.14" {
		kubernetes = "v1.36.3"
	}
	return configtest.NewSite(t, map[string]string{
		"secrets.yaml": secrets, "p.yaml": patch,
		"nodes/k8s/n1.yaml": fmt.Sprintf("talosVersion: %s\nversionContract: %s\nkubernetesVersion: %s\nschematicID: %s\n", version, contract, kubernetes, configtest.Vanilla) +
			"secretsBundle: ../../secrets.yaml\nclusterEndpoint: https://10.20.0.10:6443\ninstallDisk: /dev/sda\nconfigPatches: [../../p.yaml]\n" + node,
	})
}

// ownFindings leaves out Talos' warnings, for example of deprecated keys.
func ownFindings(t *testing.T, s configtest.Site) (found inventory.Findings) {
	t.Helper()
	for _, f := range s.Check(t) {
		if f.Rule != inventory.RuleConfigTalos || f.Severity == inventory.Error {
			found = append(found, f)
		}
	}
	return found
}

func wantOne(t *testing.T, found inventory.Findings, severity inventory.Severity, rule inventory.Rule, texts ...string) {
	t.Helper()
	if len(found) != 1 || found[0].Severity != severity || found[0].Rule != rule {
		t.Fatalf("want one %v of %s, got:\n%s", severity, rule, found)
	}
	configtest.Contains(t, found[0].Message, texts...)
}

func TestWhatTalosGeneratesForAContractIsSoundForThatVersion(t *testing.T) {
	t.Parallel()
	for minor := 9; minor <= 14; minor++ {
		for _, role := range []string{"controlplane", "worker"} {
			for _, network := range []string{"", "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eth0\nvlan: 10\nmtu: 9000\n"} {
				s := patchedSite(t, fmt.Sprintf("v1.%d.0", minor), network+"labels: {role: "+role+"}\n", "")
				s.Render(t)
				if found := s.Check(t); len(found) > 0 {
					t.Errorf("1.%d, %s:\n%s", minor, role, found)
				}
			}
		}
	}
}

func TestAKeyIsRefusedUntilTheVersionThatKnowsIt(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ patch, key, lastWithout, firstWith string }{
		{configtest.Doc("TimeSyncConfig", "ntp: {servers: [time.example.net], useNTS: true}"), "p.yaml:4: it has the key ntp.useNTS of TimeSyncConfig", "v1.12.6", "v1.14.0"},
		{configtest.Doc("ResolverConfig", "nameservers: [{address: 10.0.0.1}, {address: 10.0.0.2, protocol: DoT, tlsServerName: dns.example.net}]"), "nameservers.protocol", "v1.13.9", "v1.14.0"},
		{"machine:\n  install:\n    grubUseUKICmdline: false", "p.yaml:3: it has the key machine.install.grubUseUKICmdline", "v1.11.6", "v1.12.0"},
		{"machine: {network: {kubespan: {filters: {excludeAdvertisedNetworks: [10.0.0.0/8]}}}}", "excludeAdvertisedNetworks", "v1.12.3", "v1.12.4"},
		{configtest.Doc("OOMConfig", "strictCgroupClassOrdering: true"), "strictCgroupClassOrdering", "v1.12.8", "v1.12.9"},
		{configtest.Doc("OOMConfig", "strictCgroupClassOrdering: true"), "strictCgroupClassOrdering", "v1.13.3", "v1.13.4"},
	} {
		old := patchedSite(t, tc.lastWithout, "", tc.patch)
		configtest.Contains(t, old.Refused(t), tc.key, tc.lastWithout, tc.firstWith)
		configtest.Contains(t, old.Check(t).String(), tc.key)
		patchedSite(t, tc.firstWith, "", tc.patch).Render(t)
	}
}

// The library writes a patched config anew, and must not add its own keys.
func TestPatchingAddsNoKeyThatTheNodeDoesNotKnow(t *testing.T) {
	t.Parallel()
	const disk, encryption = "name: a\nprovisioning: {diskSelector: {match: '!system_disk'}, maxSize: 1GiB}\n", "encryption: {provider: luks2, keys: [{slot: 0, tpm: {}}]}"
	for version, patch := range map[string]string{
		"v1.9.0":  configtest.Doc("VolumeConfig", "name: EPHEMERAL\nprovisioning: {maxSize: 9GiB}") + configtest.Doc("SideroLinkConfig", "apiUrl: https://link.example.net"),
		"v1.10.0": configtest.Doc("UserVolumeConfig", disk+"filesystem: {type: xfs}\n"+encryption) + configtest.Doc("EthernetConfig", "name: eth0"),
		"v1.11.0": configtest.Doc("RawVolumeConfig", disk+encryption) + configtest.Doc("SwapVolumeConfig", disk+encryption) +
			configtest.Doc("ExistingVolumeConfig", "name: b\ndiscovery: {volumeSelector: {match: 'true'}}\nmount: {readOnly: true}"),
		"v1.12.0": configtest.Doc("TimeSyncConfig", "ntp: {servers: [a.example.net]}") + configtest.Doc("ResolverConfig", "nameservers: [{address: 10.0.0.1}]") +
			configtest.Doc("DHCPv4Config", "name: eth0") + configtest.Doc("OOMConfig", "sampleInterval: 1s") +
			"---\nmachine: {network: {kubespan: {filters: {endpoints: [0.0.0.0/0]}}}}\ncluster: {network: {cni: {name: flannel, flannel: {extraArgs: [a]}}}}",
	} {
		t.Run(version, func(t *testing.T) { patchedSite(t, version, "", patch).Render(t) })
	}
}

func TestAnUnfilledReferenceIsRefusedByFileAndKey(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ version, patch, want string }{
		{"v1.13.9", "machine:\n  systemDiskEncryption:\n    state: {provider: luks2, keys: [{slot: 0, static: {passphrase: '${HUNTER}'}}]}", "p.yaml:3: machine.systemDiskEncryption.state.keys.static.passphrase"},
		{"v1.13.9", "machine: {token: op://hunter/talos/token}", "p.yaml:1: machine.token"},
		{"v1.13.9", "machine: {token: $HUNTER_TOKEN}", "p.yaml:1: machine.token"},
		{"v1.13.9", "machine: {token: '{{ .Data.hunter }}'}", "p.yaml:1: machine.token"},
		{"v1.13.9", "machine:\n  token: {{ hunter }}", "p.yaml:2: machine.token"},
		{"v1.13.9", "machine: {ca: {crt: op://hunter/talos/crt}}", "p.yaml:1: machine.ca.crt"},
		{"v1.11.6", "- {op: add, path: /machine/token, value: '${HUNTER:-x}'}", "p.yaml:1: machine.token"},
		{"v1.14.1", configtest.Doc("RegistryAuthConfig", "name: example.net\nusername: u\npassword: ref+vault://hunter#/p"), "p.yaml:6: password of RegistryAuthConfig"},
		{"v1.14.1", configtest.Doc("ExtensionServiceConfig", "name: vpn\nenvironment: ['KEY=${HUNTER}']"), "p.yaml:5: environment of ExtensionServiceConfig"},
		{"v1.13.9", "machine:\n  nodeLabels:\n    $$patch: delete", "p.yaml:3: machine.nodeLabels.$$patch"},
		{"v1.13.9", "machine:\n  nodeLabels:\n    zone: {$$patch: delete}", "p.yaml:3: machine.nodeLabels.zone.$$patch"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			t.Parallel()
			s := patchedSite(t, tc.version, "", tc.patch)
			found, refusal := s.Check(t), s.Refused(t)
			wantOne(t, found, inventory.Error, inventory.RuleConfigUnfilled, tc.want)
			configtest.Contains(t, refusal, tc.want)
			if all := found.String() + refusal; strings.Contains(strings.ToLower(all), "hunter") {
				t.Errorf("the value is in %s", all)
			}
		})
	}
}

func TestAnUnfilledReferenceInABundleIsRefused(t *testing.T) {
	t.Parallel()
	secrets, _ := configtest.Bundle()
	for key, want := range map[string]string{"secretboxencryptionsecret": "secrets.secretboxencryptionsecret", "crt": "certs.etcd.crt"} {
		s := patchedSite(t, "v1.13.9", "labels: {role: worker}\n", "")
		configtest.Write(t, s.Dir+"/secrets.yaml", regexp.MustCompile(key+": .*").ReplaceAllString(secrets, key+": op://depot/talos/x"))
		configtest.Contains(t, s.Refused(t), "secrets.yaml:", want, "1Password")
	}
}

func TestAReferenceInAWholeConfigIsRefusedUnlessAPatchReplacesIt(t *testing.T) {
	t.Parallel()
	const node = "talosVersion: v1.13.9\nmachineConfig: ../../c.yaml\n"
	s := configtest.NewSite(t, map[string]string{"nodes/k8s/n1.yaml": node, "c.yaml": strings.Replace(configtest.Small, "hunter2", "op://depot/talos/token", 1), "p.yaml": "machine: {token: abc.def}"})
	configtest.Contains(t, s.Refused(t), "c.yaml:1: machine.token")
	configtest.Write(t, s.Dir+"/nodes/k8s/n1.yaml", node+"configPatches: [../../p.yaml]\n")
	s.Render(t)
	configtest.Write(t, s.Dir+"/c.yaml", strings.Replace(configtest.Small, configtest.Authority, "op://depot/talos/crt", 1))
	configtest.Contains(t, s.Refused(t), "c.yaml:1: machine.ca.crt")
}

func TestARefusalOfAQuotedNameLeadsToItsPatchAndKey(t *testing.T) {
	t.Parallel()
	configtest.Contains(t, patchedSite(t, "v1.13.9", "", "machine:\n  nodeLabels:\n    no!name: x").Refused(t), "p.yaml:3: machine.nodeLabels.no!name")
}

func TestMistakesThatShowOnlyAfterTheInstallationAreReported(t *testing.T) {
	t.Parallel()
	const old, current, worker = "v1.13.9", "v1.14.1", "labels: {role: worker}\n"
	certain := map[inventory.Rule]bool{inventory.RuleConfigCreate: true, inventory.RuleConfigFirewall: true, inventory.RuleConfigExempt: true}
	const ip, static = "ip: 10.20.0.11/24\nnetworkFrom: patches\n", "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eth0\n"
	file := func(op, path, content string) string {
		return fmt.Sprintf("machine: {files: [{op: %s, path: %s, permissions: 0o644, content: %q}]}", op, path, content)
	}
	rule := func(protocol, ports string) string {
		return configtest.Doc("NetworkRuleConfig", "name: api\nportSelector: {ports: ["+ports+"], protocol: "+protocol+"}\ningress: [{subnet: 10.0.0.0/8}]")
	}
	exempt := func(name string) string { return "configuration: {exemptions: {namespaces: [" + name + "]}}" }
	block, lo := configtest.Doc("NetworkDefaultActionConfig", "ingress: block"), configtest.Doc("LinkConfig", "name: lo\naddresses: [{address: 169.254.1.1/32}]")
	const tpm = "{provider: luks2, keys: [{slot: 0, tpm: {checkSecurebootStatusOnEnroll: true}}]}"
	for name, tc := range map[string]struct {
		version, node, patch string
		rule                 inventory.Rule // "" for a sound config
		want                 string
	}{
		"a file outside of /var":  {old, "", file("create", "/data/keep", "x"), inventory.RuleConfigCreate, "entry 1"},
		"a file without op":       {old, "", "machine: {files: [{path: /var/a, content: x}]}", inventory.RuleConfigCreate, "entry 1"},
		"a file with another op":  {current, "", file("replace", "/var/a", "x"), inventory.RuleConfigCreate, "entry 1"},
		"a worker's role":         {old, worker, "machine: {nodeLabels: {node-role.kubernetes.io/worker: '', disks: fast}}", inventory.RuleConfigRestricted, "node-role.kubernetes.io/worker,"},
		"the same in a document":  {current, worker, configtest.Doc("KubeNodeConfig", "labels: {a.node-restriction.kubernetes.io/pool: a}"), inventory.RuleConfigRestricted, "/pool"},
		"a label below k8s.io":    {old, worker, "machine: {nodeLabels: {sigs.k8s.io/a: b}}", inventory.RuleConfigRestricted, "sigs.k8s.io/a"},
		"labels of a kubelet":     {old, worker, "machine: {nodeLabels: {topology.kubernetes.io/zone: a, node.kubernetes.io/pool: a, not-kubernetes.io/a: b, kubernetes.io: c}}", "", ""},
		"a control plane's role":  {old, "", "machine: {nodeLabels: {node-role.kubernetes.io/worker: ''}}", "", ""},
		"a worker's taint":        {old, worker, "machine: {nodeTaints: {gpu: 'true:NoSchedule'}}", inventory.RuleConfigRestricted, "taints"},
		"a taint to register":     {current, worker, configtest.Doc("KubeNodeConfig", "taints: {gpu: 'true:NoSchedule'}"), "", ""},
		"a file in /var":          {old, "", file("create", "/var/keep", "x"), "", ""},
		"a static pod":            {old, "", file("create", "/etc/kubernetes/manifests/a.yaml", "x"), "", ""},
		"the CRI's file":          {old, "", file("create", "/etc/cri/conf.d/20-customization.part", ""), "", ""},
		"an overwritten file":     {old, "", file("overwrite", "/etc/nfsmount.conf", "x"), "", ""},
		"a script":                {old, "", file("create", "/var/s", "cp ${BIN_PATH}/x {{ .y }}"), "", ""},
		"a secret in a file":      {old, "", file("create", "/var/s", "key=op://depot/a/b"), inventory.RuleConfigUnfilled, "machine.files.content"},
		"a secret in a manifest":  {current, "", configtest.Doc("KubeInlineManifestConfig", "name: a\nmanifest: '{\"kind\": \"Secret\", \"token\": \"${API_TOKEN}\"}'"), inventory.RuleConfigUnfilled, "manifest of KubeInlineManifestConfig"},
		"a password with $":       {old, "", "machine: {token: '$2y$10$Ab{c'}", "", ""},
		"only lo":                 {old, "", lo, inventory.RuleConfigAddress, "default DHCP"},
		"only lo, with an ip":     {current, ip, lo, inventory.RuleConfigAddress, "default DHCP"},
		"lo and DHCP":             {old, "", lo + configtest.Doc("DHCPv4Config", "name: eth0"), "", ""},
		"lo and an address":       {old, static, lo, "", ""},
		"blocked":                 {old, "", block + rule("tcp", "6443"), inventory.RuleConfigFirewall, "50000"},
		"admitted for UDP":        {current, "", block + rule("udp", "50000"), inventory.RuleConfigFirewall, "50000"},
		"admitted":                {old, "", block + rule("tcp", "6443, 49999-50001"), "", ""},
		"accepted by default":     {old, "", rule("tcp", "6443"), "", ""},
		"etcd elsewhere":          {old, static, "cluster: {etcd: {advertisedSubnets: [10.30.0.0/24]}}", inventory.RuleConfigAddress, "etcd"},
		"etcd here":               {old, static, "cluster: {etcd: {advertisedSubnets: [10.30.0.0/24, 10.20.0.0/16]}}", "", ""},
		"etcd on a lease":         {old, static, "cluster: {etcd: {advertisedSubnets: [10.30.0.0/24]}}\n" + configtest.Doc("DHCPv4Config", "name: eth1"), "", ""},
		"etcd, no known address":  {old, "", "cluster: {etcd: {advertisedSubnets: [10.30.0.0/24]}}", "", ""},
		"the kubelet is excluded": {old, static, "machine: {kubelet: {nodeIP: {validSubnets: [10.0.0.0/8, '!10.20.0.11/32']}}}", inventory.RuleConfigAddress, "kubelet"},
		"the kubelet elsewhere":   {current, ip, configtest.Doc("KubeNodeConfig", "nodeIP: {validSubnets: [10.30.0.0/24]}"), inventory.RuleConfigAddress, "kubelet"},
		"the kubelet on IPv6":     {old, static, "machine: {kubelet: {nodeIP: {validSubnets: ['fd00::/64']}}}", "", ""},
		"TPM":                     {old, "", "machine: {systemDiskEncryption: {state: " + tpm + "}}", inventory.RuleConfigTPM, "no key"},
		"TPM of a volume":         {current, "", configtest.Doc("VolumeConfig", "name: STATE\nencryption: "+tpm), inventory.RuleConfigTPM, "no key"},
		"TPM with Secure Boot":    {current, "secureBoot: true\nmac: 0c:c4:7a:00:00:01\n", configtest.Doc("VolumeConfig", "name: STATE\nencryption: "+tpm), "", ""},
		"exempt twice":            {old, "", "cluster: {apiServer: {admissionControl: [{name: PodSecurity, " + exempt("kube-system") + "}]}}", inventory.RuleConfigExempt, "namespaces"},
		"exempt twice, document":  {current, "", configtest.Doc("KubeAdmissionControlConfig", "name: PodSecurity\n"+exempt("kube-system")), inventory.RuleConfigExempt, "namespaces"},
		"another one is exempt":   {old, "", "cluster: {apiServer: {admissionControl: [{name: PodSecurity, " + exempt("storage") + "}]}}", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := patchedSite(t, tc.version, tc.node, tc.patch)
			s.Render(t)
			if found := ownFindings(t, s); certain[tc.rule] {
				wantOne(t, found, inventory.Error, tc.rule, tc.want)
			} else if tc.rule != "" {
				wantOne(t, found, inventory.Warning, tc.rule, tc.want)
			} else if len(found) > 0 {
				t.Errorf("a false alarm:\n%s", found)
			}
		})
	}
}

func TestAManifestThatStartsNoPodIsNoNetworkPlugin(t *testing.T) {
	t.Parallel()
	for manifest, want := range map[string]bool{"kind: Namespace\n---\nkind: Secret\n": false, "kind: Namespace\n---\nkind: Job\n": true} {
		for _, config := range []string{
			fmt.Sprintf("cluster: {network: {cni: {name: none}}, inlineManifests: [{name: a, contents: %q}]}", manifest),
			configtest.Doc("KubeNetworkConfig", "") + configtest.Doc("KubeInlineManifestConfig", fmt.Sprintf("manifest: %q", manifest)),
		} {
			c, err := machineconfig.Parse([]byte(config))
			if err != nil || c.BringsNetwork() != want || c.NetworkFromManifests() != want {
				t.Errorf("%s: brings %v, from manifests %v, error %v", config, c.BringsNetwork(), c.NetworkFromManifests(), err)
			}
		}
	}
}
