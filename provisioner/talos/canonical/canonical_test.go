package canonical

import (
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// configOf returns a small control plane. A part is "machine: KEYS", "cluster: KEYS", "worker" or "Kind KEYS".
func configOf(parts string) []byte {
	text := "version: v1alpha1\nmachine: {type: controlplane, %M}\ncluster: {token: a.b, %C}\n"
	for part := range strings.SplitSeq(parts, " + ") {
		switch head, rest, _ := strings.Cut(part, " "); head {
		case "":
		case "worker":
			text = strings.Replace(text, "controlplane", "worker", 1)
		case "machine:":
			text = strings.Replace(text, "%M", rest+", %M", 1)
		case "cluster:":
			text = strings.Replace(text, "%C", rest+", %C", 1)
		default:
			text += "---\n{apiVersion: v1alpha1, kind: " + head + ", " + rest + "}\n"
		}
	}
	return []byte(strings.NewReplacer("%M", "", "%C", "").Replace(text))
}

func mustForm(t *testing.T, config []byte) Form {
	t.Helper()
	form, err := Of(config, Hardware{})
	if err != nil {
		t.Fatal(err)
	}
	return form
}

func changedSettings(before, after Form) string {
	names := each(Diff(before, after), func(c Change) string { return c.String() + map[bool]string{true: "*"}[c.Inherent] })
	slices.Sort(names)
	return strings.Join(names, " ")
}

type diffCase struct{ before, after, want string }

func checkDiffs(t *testing.T, cases []diffCase) {
	t.Helper()
	for _, tt := range cases {
		before, after := mustForm(t, configOf(tt.before)), mustForm(t, configOf(tt.after))
		if forth, back := changedSettings(before, after), changedSettings(after, before); forth != tt.want || back != tt.want {
			t.Errorf("%q to %q: %q, and back %q, want %q", tt.before, tt.after, forth, back, tt.want)
		}
	}
}

func TestBothFormsOfASettingAreEqual(t *testing.T) {
	t.Parallel()
	const key = "{provider: luks2, keys: [{slot: 0, nodeID: {}}]}"
	checkDiffs(t, []diffCase{
		{"machine: sysctls: {a.b: '1'}", "SysctlConfig params: {a.b: '1'}", ""},
		{"machine: kernel: {modules: [{name: a}, {name: b, parameters: [c]}]}", "KernelModuleConfig name: b, parameters: [c] + KernelModuleConfig name: a", ""},
		{"machine: env: {A: b}, udev: {rules: [c]}", "EnvironmentConfig variables: {A: b} + UdevRulesConfig rules: [c]", ""},
		{"machine: files: [{path: /etc/cri/conf.d/20-customization.part, op: create, content: a}]", "CRICustomizationConfig name: b, content: a", "CRICustomizationConfig.(fragment names)*"},
		{"machine: registries: {mirrors: {a.b: {endpoints: ['https://c'], overridePath: true}}}", "RegistryMirrorConfig name: a.b, endpoints: [{url: 'https://c', overridePath: true}]", ""},
		{"machine: systemDiskEncryption: {state: " + key + "}", "VolumeConfig name: STATE, encryption: " + key, ""},
		{"machine: network: {hostname: a}, features: {stableHostname: true}", "HostnameConfig hostname: a, auto: 'off'", ""},
		{"machine: time: {servers: [a], bootTimeout: 60s}", "TimeSyncConfig ntp: {servers: [a]}, bootTimeout: 1m", ""},
		{"machine: network: {extraHostEntries: [{ip: 10.0.0.1, aliases: [a]}, {ip: 10.0.0.1, aliases: [b]}]}", "StaticHostConfig name: 10.0.0.1, hostnames: [a, b]", ""},
		{"machine: pods: [{metadata: {name: a}}]", "KubeStaticPodConfig name: b, pod: {metadata: {name: a}}", ""},
		{"cluster: extraManifests: ['https://a'], extraManifestHeaders: {b: c}", "KubeExternalManifestConfig name: d, url: 'https://a', headers: {b: c}", ""},
		{"cluster: discovery: {enabled: true, registries: {kubernetes: {disabled: true}}}", "DiscoveryServiceConfig name: a, endpoint: 'https://discovery.talos.dev/'", ""},
		{"cluster: proxy: {disabled: true}", "KubeProxyConfig enabled: false, image: a", ""},
	})
}

func TestADefaultIsEqualToItsValue(t *testing.T) {
	t.Parallel()
	const data = "UserVolumeConfig name: data"
	checkDiffs(t, []diffCase{
		{"cluster: network: {}", "cluster: network: {dnsDomain: cluster.local, podSubnets: [10.244.0.0/16], cni: {name: flannel}}", ""},
		{"", "SecurityProfileConfig workloadIsolation: false + KubeSpanConfig enabled: false + VolumeConfig name: EPHEMERAL", ""},
		{"", "cluster: proxy: {mode: nftables}, adminKubeconfig: {certLifetime: 8760h}", ""},
		{data, data + ", filesystem: {type: xfs}", ""},
		{data, data + ", filesystem: {type: ext4}", "UserVolumeConfig[data].filesystem.type"},
		{data, data + ", filesystem: {type: xfs}, provisioning: {maxSize: 1GiB}", "UserVolumeConfig[data].provisioning.maxSize"},
		{"worker", "worker + cluster: proxy: {disabled: true}, apiServer: {certSANs: [a]}", ""},
	})
}

func TestADefaultThatDependsOnAVersionDiffersFromAPin(t *testing.T) {
	t.Parallel()
	checkDiffs(t, []diffCase{
		{"", "cluster: coreDNS: {image: '" + constants.CoreDNSImage + ":" + constants.DefaultCoreDNSVersion + "'}", "KubeCoreDNSConfig.image"},
		{"", "cluster: etcd: {image: '" + constants.EtcdImage + ":" + constants.DefaultEtcdVersion + "'}", "EtcdMemberConfig.image"},
		{"cluster: proxy: {image: 'a:v1.30.1'}", "cluster: proxy: {image: 'a:v1.30.1', mode: nftables}", "KubeProxyConfig.mode"},
		{"cluster: proxy: {image: 'a:v1.31.1'}", "cluster: proxy: {image: 'a:v1.31.1', mode: nftables}", ""},
	})
}

func TestWhatASectionImpliesIsASetting(t *testing.T) {
	t.Parallel()
	const (
		role      = "node-role.kubernetes.io/control-plane"
		kubelet   = "machine: kubelet: {image: a, disableManifestsDirectory: true"
		apiServer = "KubeAPIServerConfig image: a, startupProbes: false + KubeAuthenticationConfig configuration: {anonymous: {enabled: false}}"
		inherent  = "KubeAPIServerConfig.(CA roots volume)* KubeAPIServerConfig.(authentication config file)*"
		node      = " + KubeAuthorizerConfig name: node, type: Node"
		rbac      = " + KubeAuthorizerConfig name: rbac, type: RBAC"
		secretbox = "KubeEtcdEncryptionConfig config: {resources: [{resources: [secrets], providers: [{secretbox: {keys: [{name: key2, secret: a}]}}"
	)
	checkDiffs(t, []diffCase{
		{"machine: nodeLabels: {a: b}", "KubeNodeConfig labels: {a: b, " + role + ": ''}", "KubeNodeConfig.taints." + role},
		{"machine: nodeLabels: {a: b}", "KubeNodeConfig labels: {a: b}, taints: {" + role + ": NoSchedule}", "KubeNodeConfig.labels." + role},
		{kubelet + ", extraConfig: {maxPods: 200}}", "KubeletConfig image: a", "KubeletConfig.config.maxPods"},
		{kubelet + ", extraConfig: {maxPods: 200}}", "KubeletConfig image: a, config: {maxPods: '200'}", "KubeletConfig.config.maxPods"},
		{kubelet + ", extraMounts: [{destination: /a}]}", "KubeletConfig image: a", "machine.kubelet.extraMounts"},
		{"machine: kubelet: {image: a}", "KubeletConfig image: a", "machine.kubelet.disableManifestsDirectory"},
		{"cluster: apiServer: {image: a}", apiServer + node + rbac, inherent},
		{"cluster: apiServer: {image: a}", apiServer + rbac + node, inherent + " KubeAuthorizerConfig.(order)"},
		{"cluster: apiServer: {image: a}", apiServer + node, inherent + " KubeAuthorizerConfig[rbac]"},
		{"cluster: secretboxEncryptionSecret: a", secretbox + ", {identity: {}}]}]}", "KubeEtcdEncryptionConfig.(given as a file)*"},
		{"cluster: secretboxEncryptionSecret: a", secretbox + "]}, {resources: [secrets], providers: [{identity: {}}]}]}", "KubeEtcdEncryptionConfig.(given as a file)*"},
		{"cluster: secretboxEncryptionSecret: a", secretbox + "]}, {resources: [pods], providers: [{identity: {}}]}]}", "KubeEtcdEncryptionConfig.(given as a file)* KubeEtcdEncryptionConfig.config.resources"},
		{"cluster: secretboxEncryptionSecret: a", secretbox + "]}]}", "KubeEtcdEncryptionConfig.(given as a file)* KubeEtcdEncryptionConfig.config.resources"},
		{"cluster: proxy: {image: a, extraArgs: {v: '2'}}", "KubeProxyConfig image: a, extraArgs: {v: '2'}", "KubeProxyConfig.(config file)*"},
		{
			"cluster: proxy: {image: a, extraArgs: {metrics-bind-address: b}}", "KubeProxyConfig image: a, extraArgs: {metrics-bind-address: b}",
			"KubeProxyConfig.(config file)* KubeProxyConfig.config.metricsBindAddress KubeProxyConfig.extraArgs.(ignored).metrics-bind-address",
		},
	})
}

func TestI14WhatMachineryDoesNotKnowIsStillCompared(t *testing.T) {
	t.Parallel()
	checkDiffs(t, []diffCase{
		{"FutureConfig a: b", "FutureConfig a: c", "FutureConfig.a"},
		{"machine: future: a, sysctls: {b: c}", "machine: future: d + SysctlConfig params: {b: c}", "machine.future"},
		{"SysctlConfig future: a, params: {b: c}", "SysctlConfig future: a, params: {b: d}", "SysctlConfig.params.b"},
		{"KubePrismConfig port: a", "KubePrismConfig port: b", "KubePrismConfig.port"},
	})
}

func TestI9AnErrorQuotesNothingOfTheConfig(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"KernelModuleConfig name: s3cret + KernelModuleConfig name: s3cret", "machine: token: s3cret, seccompProfiles: [null], kernel: {modules: [null]}"} {
		if _, err := Of(configOf(config), Hardware{}); err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", config, err)
		}
	}
	if _, err := Of(configOf("OOMConfig + OOMConfig"), Hardware{}); err == nil {
		t.Error("a document that is given twice has a form")
	}
}

func TestTheFormHasTheAnonymousAccessThatTheAPIServerUses(t *testing.T) {
	t.Parallel()
	const (
		document   = "KubeAPIServerConfig image: a + KubeAuthenticationConfig configuration: "
		legacy     = "cluster: apiServer: {image: a"
		everywhere = "KubeAuthenticationConfig.(anonymous access to every path)*"
		anonymous  = " KubeAuthenticationConfig.configuration.anonymous"
	)
	checkDiffs(t, []diffCase{
		{document + "{anonymous: {enabled: true}}", document + "{}", ""},
		{document + "{anonymous: {enabled: true, conditions: []}}", document + "{anonymous: null}", ""},
		{document + "{anonymous: {enabled: true, conditions: [{path: /livez}]}}", document + "{}", everywhere + anonymous + ".conditions"},
		{document + "{anonymous: {enabled: false}}", document + "{}", everywhere + anonymous + ".enabled"},
		{legacy + "}", legacy + "} + KubeAuthenticationConfig configuration: {}", ""},
		{legacy + "}", legacy + ", extraArgs: {anonymous-auth: 'true'}}", "KubeAPIServerConfig.extraArgs.anonymous-auth " + everywhere + anonymous + ".enabled"},
	})
}
