package compare_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

const (
	controlPlane = "version: v1alpha1\nmachine: {type: controlplane, %M}\ncluster: {controlPlane: {endpoint: 'https://a:6443'}, %C}\n"
	domain       = "cluster: network: {dnsDomain: a, "
	luks         = "encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}"
)

// written returns a small config. A part is "machine: KEYS", "cluster: KEYS", "worker", "endpoint: URL" or a document.
func written(t *testing.T, parts string) machineconfig.Config {
	t.Helper()
	text := controlPlane
	for part := range strings.SplitSeq(parts, " + ") {
		switch head, rest, _ := strings.Cut(part, " "); head {
		case "":
		case "worker":
			text = strings.Replace(text, "controlplane", "worker", 1)
		case "endpoint:":
			text = strings.Replace(text, "https://a:6443", rest, 1)
		case "machine:":
			text = strings.Replace(text, "%M", rest+", %M", 1)
		case "cluster:":
			text = strings.Replace(text, "%C", rest+", %C", 1)
		case "KubeClusterConfig":
			text = strings.Replace(text, "controlPlane: {endpoint: 'https://a:6443'}, ", "", 1)
			fallthrough
		default:
			text += "---\n{apiVersion: v1alpha1, kind: " + head + ", " + rest + "}\n"
		}
	}
	c, err := machineconfig.Parse([]byte(strings.NewReplacer("%M", "", "%C", "").Replace(text)))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// effectsOf returns the effects of all keys, each once, as "effect", "effect+reboot", "breaking:names" or "moves".
func effectsOf(d compare.Drift) string {
	all := make([]string, 0, len(d.Keys))
	for _, k := range d.Keys {
		text := strings.TrimSuffix(string(k.Effect)+":"+k.Breaks+k.Needs, ":")
		if k.Moved > 0 {
			text = "moves"
		}
		if k.Reboot && k.Effect != compare.EffectReboot {
			text += "+reboot"
		}
		if k.Effect == compare.EffectReboot && !k.Reboot {
			text += " without Reboot"
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}

type effectCase struct{ before, after, want string }

func checkEffects(t *testing.T, cases []effectCase) {
	t.Helper()
	for _, tt := range cases {
		d := configtest.Compare(t, written(t, tt.before), written(t, tt.after))
		forbidden := strings.Contains(tt.want, "secrets") || strings.Contains(tt.want, "encryption")
		if got := effectsOf(d); got != tt.want || (d.Refusal != "") != forbidden {
			t.Errorf("%q to %q: %q, want %q (%s) %s", tt.before, tt.after, got, tt.want, configtest.KeysOf(d), d.Refusal)
		}
	}
}

func TestI21AKeySaysWhenItTakesEffect(t *testing.T) {
	t.Parallel()
	const data = "UserVolumeConfig name: data, "
	checkEffects(t, []effectCase{
		{"", "VolumeConfig name: EPHEMERAL, provisioning: {maxSize: 50GiB}", "reinstall"},
		{"VolumeConfig name: EPHEMERAL, provisioning: {maxSize: 50GiB}", "", "reinstall"},
		{"", "VolumeConfig name: EPHEMERAL, provisioning: {diskSelector: {match: '!system_disk'}}", "reinstall"},
		{"", "VolumeConfig name: IMAGECACHE, provisioning: {maxSize: 5GiB}", "now"},
		{"", data + "provisioning: {maxSize: 1GiB}, filesystem: {type: ext4}, " + luks, "now"},
		{data + "provisioning: {maxSize: 1GiB}", data + "provisioning: {maxSize: 2GiB}", "reinstall"},
		{data + luks, data + strings.Replace(luks, "slot: 0", "slot: 1", 1), "reboot"},
		{"cluster: extraManifests: ['https://a/v1']", "cluster: extraManifests: ['https://a/v2']", "manifests"},
		{"KubeInlineManifestConfig name: a, manifest: b", "KubeInlineManifestConfig name: a, manifest: c", "manifests"},
		{domain + "}", domain + "cni: {name: none}}, proxy: {disabled: true}", "manifests"},
		{"worker", "worker + cluster: network: {cni: {name: none}}", "now"},
		{"", "machine: nodeTaints: {a: b}", "now"},
		{"worker", "worker + machine: nodeTaints: {a: b}", "now:kubectl taint"},
		{"worker", "worker + KubeNodeConfig taints: {a: b}", "now:kubectl taint"},
		{"machine: install: {disk: /dev/sda}", "machine: install: {disk: /dev/sdb}", "reinstall"},
		{"machine: install: {}", "machine: install: {extraKernelArgs: [a]}", "upgrade"},
		{"", "SecurityProfileConfig workloadIsolation: true", "reboot"},
		{"", "KernelModuleConfig name: a", "now"},
		{"KernelModuleConfig name: a", "KernelModuleConfig name: a, parameters: [b]", "reboot"},
		{"", "machine: udev: {rules: [a]}", "reboot"},
		{"", "UdevRulesConfig rules: [a]", "now"},
		{domain + "}", domain + "podSubnets: [10.244.0.0/16, 'fd00::/48']}", "manifests"},
	})
}

func TestI21AKeyIsFollowedToItsLastConsumer(t *testing.T) {
	t.Parallel()
	const (
		forwarded = "machine: features: {hostDNS: {enabled: true, forwardKubeDNSToHost: true}}"
		taint     = "registerWithTaints: [{key: a, value: b, effect: NoSchedule}]"
		module    = "machine: kernel: {modules: [{name: a, parameters: [b]}"
	)
	checkEffects(t, []effectCase{
		{"", "TrustedRootsConfig name: a, certificates: b", "reboot"},
		{"", "KernelModuleConfig name: a, parameters: [b]", "reboot"},
		{"", module + "]}", "reboot"},
		{module + "]}", module + ", {name: c}]}", "now"},
		{"", "KubeSpanConfig enabled: true", "manifests"},
		{"machine: network: {kubespan: {enabled: true}}", "machine: network: {kubespan: {enabled: true, mtu: 1300}}", "manifests"},
		{"machine: network: {kubespan: {enabled: true}}", "KubeSpanConfig enabled: true, mtu: 1420", "moves"},
		{"worker", "worker + KubeSpanConfig enabled: true", "now"},
		{"", "CRIBaseRuntimeSpecConfig overrides: {process: {cwd: /a}}", "pods"},
		{"", "machine: kubelet: {clusterDNS: [10.0.0.1]}", "pods"},
		{"KubeletConfig", "KubeletConfig defaultRuntimeSeccompProfileEnabled: true", "pods"},
		{"machine: kubelet: {defaultRuntimeSeccompProfileEnabled: true}", "KubeletConfig defaultRuntimeSeccompProfileEnabled: true", "moves now"},
		{"", "machine: seccompProfiles: [{name: a, value: {b: c}}]", "now"},
		{"machine: seccompProfiles: [{name: a, value: {b: c}}]", "machine: seccompProfiles: [{name: a, value: {b: d}}]", "pods"},
		{"", forwarded, "now pods"},
		{"", "ResolverConfig nameservers: [{address: 10.0.0.1}]", "pods"},
		{forwarded, forwarded + " + machine: network: {nameservers: [10.0.0.1]}", "now"},
		{"", "machine: kubelet: {extraConfig: {" + taint + "}}", "registration"},
		{"", "machine: kubelet: {extraArgs: {node-labels: a=b, register-with-taints: 'a:NoSchedule'}}", "registration"},
		{"KubeletConfig", "KubeletConfig config: {" + taint + "}", "registration"},
		{"KubeletConfig extraArgs: {node-labels: a=b}", "KubeletConfig extraArgs: {node-labels: a=c}", "registration"},
		{"machine: kubelet: {extraConfig: {" + taint + "}}", "KubeletConfig extraArgs: {register-with-taints: 'a=b:NoSchedule'}", "now"},
	})
}

func TestTakingAwayWhatRunningPodsUseIsBreaking(t *testing.T) {
	t.Parallel()
	const prism, forwarded = "machine: features: {kubePrism: {enabled: true}}", "machine: features: {hostDNS: {enabled: true, forwardKubeDNSToHost: true}}"
	checkEffects(t, []effectCase{
		{prism, "", "breaking:kubeprism"},
		{"worker + " + prism, "worker + KubePrismConfig port: 7446", "breaking:kubeprism moves"},
		{"worker + KubePrismConfig port: 7445", "worker", "breaking:kubeprism"},
		{"worker + " + prism, "worker + KubePrismConfig port: 7445", "moves"},
		{"", prism, "manifests"},
		{forwarded, "", "breaking:host-dns now"},
		{forwarded, "ResolverConfig hostDNS: {enabled: true, forwardKubeDNSToHost: true}", "moves"},
	})
}

func TestI14WhatTheTableDoesNotKnowNeedsAReboot(t *testing.T) {
	t.Parallel()
	checkEffects(t, []effectCase{
		{"", "FutureConfig a: b", "reboot"},
		{"FutureConfig a: b", "FutureConfig a: c", "reboot"},
		{"", "machine: future: a", "reboot"},
		{"", "machine: features: {future: a}", "reboot"},
		{"", "cluster: future: a", "reboot"},
	})
}

func TestABreakingChangeNamesWhatItBreaks(t *testing.T) {
	t.Parallel()
	const (
		data   = "UserVolumeConfig name: data, provisioning: {maxSize: 1GiB}"
		whole  = "UserVolumeConfig name: data, volumeType: disk, provisioning: {diskSelector: {match: "
		issuer = "KubeServiceAccountConfig issuer: {issuerURL: "
	)
	checkEffects(t, []effectCase{
		{"", "endpoint: https://b:6443", "breaking:endpoint,issuer"},
		{"worker", "worker + endpoint: https://b:6443", "breaking:endpoint"},
		{"", "KubeClusterConfig endpoint: 'https://b:6443' + " + issuer + "'https://b:6443'}", "breaking:endpoint,issuer breaking:issuer"},
		{"", "endpoint: https://b:6443 + cluster: apiServer: {extraArgs: {service-account-issuer: 'https://a:6443', api-audiences: 'https://a:6443'}}", "breaking:endpoint now"},
		{"", "cluster: apiServer: {extraArgs: {service-account-issuer: 'https://oidc'}}", "breaking:issuer"},
		{issuer + "'https://a'}", issuer + "'https://b'}, accepted: {issuers: ['https://a']}", "breaking:issuer"},
		{issuer + "'https://a'}", issuer + "'https://b'}, accepted: {issuers: ['https://a'], audiences: ['https://b', 'https://a']}", "now"},
		{domain + "}", domain + "podSubnets: [10.0.0.0/16]}", "breaking:subnets"},
		{"", "KubeNetworkConfig serviceSubnets: [10.0.0.0/16]", "breaking:subnets"},
		{domain + "}", domain + "serviceSubnets: ['fd00::/108', 10.96.0.0/12]}", "breaking:subnets"},
		{domain + "serviceSubnets: [10.96.0.0/12, 'fd00::/108']}", domain + "}", "breaking:subnets"},
		{"KubeNetworkConfig dnsDomain: a.local", "", "breaking:dns-domain"},
		{"machine: network: {hostname: a}", "machine: network: {hostname: b}", "breaking:hostname"},
		{"HostnameConfig hostname: a", "", "breaking:hostname"},
		{"", "HostnameConfig hostname: a", "breaking:hostname"},
		{"", "machine: features: {stableHostname: true}", "breaking:hostname+reboot"},
		{"worker + HostnameConfig hostname: a.b", "worker + HostnameConfig hostname: a.b + KubeNodeConfig registerWithFQDN: true", "breaking:hostname"},
		{data, data + ", filesystem: {type: ext4}", "breaking:volumes"},
		{data, strings.Replace(data, "User", "Raw", 1), "breaking:volumes now"},
		{data, data + ", " + luks, "breaking:volumes+reboot"},
		{whole + "'disk.size > 1u'}}", whole + "'disk.size > 2u'}}", "breaking:volumes"},
		{"machine: disks: [{device: /dev/sdb}]", "machine: disks: [{device: /dev/sdc}]", "breaking:volumes+reboot"},
		{"", "VolumeConfig name: STATE, " + luks, "breaking:encryption+reboot"},
	})
}

func TestASettingThatKeepsItsValueBreaksNothing(t *testing.T) {
	t.Parallel()
	const data = "UserVolumeConfig name: data"
	checkEffects(t, []effectCase{
		{"", "KubeClusterConfig endpoint: 'https://a:6443' + KubeServiceAccountConfig issuer: {issuerURL: 'https://a:6443'}", "moves now"},
		{"cluster: network: {}", "cluster: network: {dnsDomain: cluster.local, podSubnets: [10.244.0.0/16], serviceSubnets: [10.96.0.0/12]}", "now"},
		{"worker + cluster: network: {podSubnets: ['fd00:0::/48']}", "worker + KubeNetworkConfig podSubnets: ['fd00::/48'], serviceSubnets: [10.96.0.0/12], nodeCIDRMaskSizeIPv4: 24", "moves"},
		{"machine: network: {hostname: a}", "HostnameConfig hostname: a, auto: 'off'", "moves"},
		{"HostnameConfig hostname: a", "HostnameConfig hostname: a.example.com", "now"},
		{"machine: features: {stableHostname: true}", "HostnameConfig auto: stable", "moves reboot"},
		{"worker + machine: nodeTaints: {a: b}", "worker + KubeNodeConfig taints: {a: b}", "moves"},
		{"machine: install: {disk: /dev/sda}", `UnattendedInstallConfig installer: {image: a}, provisioning: {diskSelector: {match: 'disk.dev_path == "/dev/sda"'}, wipe: false}`, "moves upgrade"},
		{data, data + ", volumeType: partition, filesystem: {type: xfs}", "now"},
		{"", "machine: disks: [{device: /dev/sdb}]", "reboot"},
		{"machine: systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}", "VolumeConfig name: STATE, " + luks, "moves reboot"},
	})
}

func TestPinningTheHostnameThatANodeHasBreaksNothing(t *testing.T) {
	t.Parallel()
	running := written(t, "HostnameConfig auto: stable").RunningAs("talos-abc")
	for wanted, want := range map[string]string{"HostnameConfig hostname: talos-abc": "now", "HostnameConfig hostname: b": "breaking:hostname", "": "breaking:hostname"} {
		if got := effectsOf(configtest.Compare(t, running, written(t, wanted))); got != want {
			t.Errorf("%q: %s, want %s", wanted, got, want)
		}
	}
}

func TestSecretsAreComparedByValue(t *testing.T) {
	t.Parallel()
	etcd := func(provider, name, secret string) string {
		return "KubeEtcdEncryptionConfig config: {resources: [{resources: [secrets], providers: [{" + provider + ": {keys: [{name: " + name + ", secret: " + secret + "}]}}]}]}"
	}
	checkEffects(t, []effectCase{
		{"cluster: id: a, secret: b", "DiscoveryIdentityConfig clusterID: a, clusterSecret: b", "moves"},
		{"cluster: id: a, secret: b", "DiscoveryIdentityConfig clusterID: a, clusterSecret: c", "breaking:secrets moves"},
		{"cluster: id: a, secret: b", "", "breaking:secrets"},
		{"cluster: secretboxEncryptionSecret: a", etcd("secretbox", "key2", "a"), "now"},
		{"cluster: secretboxEncryptionSecret: a", etcd("secretbox", "key2", "b"), "breaking:secrets"},
		{"cluster: secretboxEncryptionSecret: a", etcd("secretbox", "key1", "a"), "breaking:secrets"},
		{"cluster: aescbcEncryptionSecret: a", etcd("secretbox", "key1", "a"), "breaking:secrets"},
	})
}

func TestANewerVersionContractBreaksNothing(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"controlplane", "worker"} {
		generated := func(contract string) machineconfig.Config {
			return configtest.Generating(t, "v1.14.1", contract, map[string]string{"nodes/k8s/n1.yaml": "labels: {role: " + role + "}\n"}).Render(t)
		}
		for _, contract := range []string{"v1.9", "v1.13"} {
			before, after := generated(contract), generated("v1.14")
			for _, d := range []compare.Drift{configtest.Compare(t, before, after), configtest.Compare(t, after, before)} {
				if len(d.Keys) == 0 || d.Refusal != "" || len(d.Breaks()) > 0 || strings.Contains(effectsOf(d), "reinstall") || d.Whole.MachineType() != role {
					t.Errorf("%s of %s: %s; %s", role, contract, configtest.KeysOf(d), d.Refusal)
				}
			}
			if live := configtest.Compare(t, before, after).Live; live.Data() != nil && len(configtest.Compare(t, before, live).Breaks()) > 0 {
				t.Errorf("%s of %s: the first step breaks: %s", role, contract, configtest.KeysOf(configtest.Compare(t, before, live)))
			}
		}
	}
}

func TestOnlyWhatAFlagCanAcceptIsAName(t *testing.T) {
	t.Parallel()
	if got, err := compare.ParseBreaks("issuer, endpoint,issuer"); err != nil || !slices.Equal(got, []string{"endpoint", "issuer"}) {
		t.Errorf("%v, %v", got, err)
	}
	for _, list := range []string{"all", "endpoint,secrets", "role", "encryption"} {
		if _, err := compare.ParseBreaks(list); err == nil {
			t.Errorf("%s was accepted", list)
		}
	}
}
