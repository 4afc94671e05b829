package machineconfig_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

func ofKind(kind, content string) string {
	return "apiVersion: v1alpha1\nkind: " + kind + "\n" + content + "\n"
}

func inAll(text string) patches.File { return patches.File{Path: "all/p.yaml", Text: text} }

type conflictCase struct {
	legacy string
	value  func(config.Provider) []any
	// with is the document that conflicts, if none is generated. oneWay means that an older contract accepts the replacement.
	with   string
	oneWay bool
}

func nodeConflictCases() map[string]conflictCase {
	const encryption = "{provider: luks2, keys: [{slot: 1, nodeID: {}}]}"
	taints := func(c config.Provider) []any { return []any{c.K8sNodeConfig().Taints()} }
	return map[string]conflictCase{
		"scheduling": {legacy: "cluster: {allowSchedulingOnControlPlanes: true}", value: taints, oneWay: true},
		"masters":    {legacy: "cluster: {allowSchedulingOnMasters: yes}", value: taints, oneWay: true},
		"the Node": {legacy: "machine: {nodeLabels: {a: b}, nodeAnnotations: {c: d}, nodeTaints: {e: 'f:NoSchedule'}}", value: func(c config.Provider) []any {
			return []any{c.K8sNodeConfig().Labels(), c.K8sNodeConfig().Annotations(), c.K8sNodeConfig().Taints()}
		}},
		"a label less": {legacy: "machine: {nodeLabels: {node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}}}", oneWay: true,
			value: func(c config.Provider) []any { return []any{c.K8sNodeConfig().Labels()} }},
		"kubelet": {
			legacy: "machine: {kubelet: {extraArgs: {v: '2'}, extraConfig: {maxPods: 9}, clusterDNS: [10.1.1.1], nodeIP: {validSubnets: [10.20.0.0/24]}, registerWithFQDN: true," +
				" skipNodeRegistration: true, credentialProviderConfig: {kind: CredentialProviderConfig}, defaultRuntimeSeccompProfileEnabled: false}}",
			value: func(c config.Provider) []any {
				k, n := c.K8sKubeletConfig(), c.K8sNodeConfig()
				return []any{k.Image(), k.ExtraArgs(), k.ExtraConfig(), k.ClusterDNS(), k.DefaultRuntimeSeccompProfileEnabled(), n.NodeIP().ValidSubnets(), n.RegisterWithFQDN(), n.SkipNodeRegistration(), c.K8sCredentialProviderConfig() != nil}
			},
		},
		"KubePrism":    {legacy: "machine: {features: {kubePrism: {enabled: true, port: 7446}}}", value: func(c config.Provider) []any { return []any{c.K8sKubePrismConfig().Port()} }},
		"no KubePrism": {legacy: "machine: {features: {kubePrism: {enabled: false}}}", oneWay: true, value: func(c config.Provider) []any { return []any{c.K8sKubePrismConfig() == nil} }},
		"Talos API": {legacy: "machine: {features: {kubernetesTalosAPIAccess: {enabled: true, allowedRoles: ['os:reader'], allowedKubernetesNamespaces: [a]}}}", with: ofKind("KubeTalosAPIAccessConfig", ""), oneWay: true,
			value: func(c config.Provider) []any {
				return []any{c.K8sTalosAPIAccessConfig().AllowedRoles(), c.K8sTalosAPIAccessConfig().AllowedKubernetesNamespaces()}
			}},
		"DNS": {legacy: "machine: {features: {hostDNS: {resolveMemberNames: true}}, network: {nameservers: [10.1.1.1], searchDomains: [a.example], disableSearchDomain: true}}", value: func(c config.Provider) []any {
			r := c.NetworkResolverConfig()
			return []any{c.NetworkHostDNSConfig().ResolveMemberNames(), r.Resolvers(), r.SearchDomains().ValueOrZero(), r.DisableSearchDomain()}
		}},
		"image cache": {legacy: "machine: {features: {imageCache: {localEnabled: true}}}", with: ofKind("ImageCacheConfig", ""), oneWay: true,
			value: func(c config.Provider) []any { return []any{c.ImageCacheConfig().LocalEnabled()} }},
		"KubeSpan": {legacy: "machine: {network: {kubespan: {enabled: true, mtu: 1400, filters: {endpoints: [0.0.0.0/0]}}}}", with: ofKind("KubeSpanConfig", ""), oneWay: true,
			value: func(c config.Provider) []any {
				return []any{c.NetworkKubeSpanConfig().Enabled(), c.NetworkKubeSpanConfig().MTU()}
			}},
		"time": {legacy: "machine: {time: {disabled: true, servers: [ntp.example], bootTimeout: 2m}}", with: ofKind("TimeSyncConfig", ""), oneWay: true, value: func(c config.Provider) []any {
			return []any{c.NetworkTimeSyncConfig().Disabled(), c.NetworkTimeSyncConfig().Servers(), c.NetworkTimeSyncConfig().BootTimeout()}
		}},
		"runtime": {legacy: "machine: {baseRuntimeSpecOverrides: {process: {cwd: /a}}}", with: ofKind("CRIBaseRuntimeSpecConfig", ""), oneWay: true,
			value: func(c config.Provider) []any { return []any{c.CRIBaseRuntimeSpecConfig().Overrides()} }},
		"encryption": {legacy: "machine: {systemDiskEncryption: {state: " + encryption + ", ephemeral: " + encryption + "}}", oneWay: true,
			with:  ofKind("VolumeConfig", "name: STATE\nencryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}"),
			value: func(c config.Provider) []any { return []any{encrypts(c, "STATE"), encrypts(c, "EPHEMERAL")} }},
		"no discovery": {legacy: "cluster: {discovery: {enabled: false}}", oneWay: true, value: func(c config.Provider) []any { return []any{len(c.DiscoveryServiceConfigs())} }},
		"discovery": {legacy: "cluster: {discovery: {registries: {service: {endpoint: 'https://d.example/'}}}}",
			value: func(c config.Provider) []any { return []any{c.DiscoveryServiceConfigs()[0].Endpoint()} }},
	}
}

func clusterConflictCases() map[string]conflictCase {
	return map[string]conflictCase{
		"Cilium": {legacy: "cluster: {network: {cni: {name: none}}, proxy: {disabled: true}}", value: func(c config.Provider) []any {
			return []any{c.K8sFlannelCNIConfig() == nil, c.K8sProxyConfig().Enabled()}
		}},
		"network": {legacy: "cluster: {network: {dnsDomain: a.local, podSubnets: [172.20.0.0/16], serviceSubnets: [172.30.0.0/16], cni: {name: flannel, flannel: {extraArgs: [--a]}}}}", oneWay: true, value: func(c config.Provider) []any {
			n := c.K8sNetworkConfig()
			return []any{n.DNSDomain(), n.PodCIDRs(), n.ServiceCIDRs(), c.K8sFlannelCNIConfig().ExtraArgs()}
		}},
		"add-ons": {legacy: "cluster: {proxy: {mode: ipvs, extraArgs: {a: b}}, coreDNS: {disabled: true}}", oneWay: true, value: func(c config.Provider) []any {
			return []any{c.K8sProxyConfig().Mode(), c.K8sProxyConfig().ExtraArgs(), c.K8sCoreDNSConfig().Enabled()}
		}},
		"API server": {
			legacy: "cluster: {controlPlane: {localAPIServerPort: 7443}, apiServer: {certSANs: [k8s.example], extraArgs: {a: b}, env: {C: d}, auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}}",
			value: func(c config.Provider) []any {
				a := c.K8sAPIServerConfig()
				return []any{slices.Contains(a.CertSANs(), "k8s.example"), a.ExtraArgs(), a.Env(), a.APIPort(), c.K8sAuditPolicyConfig().Configuration()}
			},
		},
		"admission": {legacy: "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {defaults: {enforce: privileged}}}]}}",
			value: func(c config.Provider) []any { return []any{c.K8sAdmissionControlPluginConfigs()[0].Configuration()} }},
		"no admission": {legacy: "cluster: {apiServer: {admissionControl: {$patch: delete}}}", oneWay: true,
			value: func(c config.Provider) []any { return []any{len(c.K8sAdmissionControlPluginConfigs())} }},
		"authorizer": {legacy: "cluster: {apiServer: {authorizationConfig: [{type: Webhook, name: own, webhook: {timeout: 3s}}]}}", value: func(c config.Provider) []any {
			last := c.K8sAuthorizerConfigs()[len(c.K8sAuthorizerConfigs())-1]
			return []any{last.Name(), last.Type(), last.Webhook()}
		}},
		"static pods": {legacy: "cluster: {controllerManager: {extraArgs: {a: b}}, scheduler: {extraArgs: {c: d}, config: {parallelism: 4}}}", value: func(c config.Provider) []any {
			return []any{c.K8sControllerManagerConfig().ExtraArgs(), c.K8sSchedulerConfig().ExtraArgs(), c.K8sSchedulerConfig().Config()}
		}},
		"no static pods": {legacy: "machine: {controlPlane: {controllerManager: {disabled: true}, scheduler: {disabled: true}}}", oneWay: true, value: func(c config.Provider) []any {
			return []any{c.K8sControllerManagerConfig().Enabled(), c.K8sSchedulerConfig().Enabled()}
		}},
		"names": {legacy: "cluster: {clusterName: other, controlPlane: {endpoint: 'https://k8s.example:6443'}}", value: func(c config.Provider) []any {
			return []any{c.K8sClusterConfig().ClusterName(), c.K8sClusterConfig().ClusterEndpoint()}
		}},
	}
}

// The intended effect is what the patch does under the contract v1.13.
func TestTheReplacementOfAConflictIsAcceptedAndHasTheSameEffect(t *testing.T) {
	t.Parallel()
	for _, cases := range []map[string]conflictCase{nodeConflictCases(), clusterConflictCases()} {
		for name, tc := range cases {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				valueIn := func(s configtest.Site) string { return fmt.Sprint(tc.value(s.Loaded(t)[0])) }
				patch := patches.File{Path: "controlplane/p.yaml", Text: tc.legacy}
				want := valueIn(initialized(t, "v1.14.1", "v1.13", "", patch))
				s := initialized(t, "v1.14.1", "v1.14", "", patches.File{Path: "controlplane/a.yaml", Text: tc.with}, patch)
				patch.Text = s.Follow(t, patch.Path)
				if got := valueIn(s); got != want {
					t.Errorf("the replacement gives %s, want %s:\n%s", got, want, patch.Text)
				}
				for _, talos := range []string{"v1.13.9", "v1.14.1"} {
					if tc.oneWay {
						break
					}
					s = initialized(t, talos, "v1.13", "", patch)
					if back := s.Follow(t, patch.Path); valueIn(s) != want {
						t.Errorf("the way back on %s gives %s, want %s:\n%s", talos, valueIn(s), want, back)
					}
				}
			})
		}
	}
}

const etcdSection = "cluster: {etcd: {advertisedSubnets: [10.20.0.0/24], extraArgs: {election-timeout: '5000'}}}"

func TestTheSectionOfEtcdAndItsDocumentReplaceEachOtherAcrossContract115(t *testing.T) {
	t.Parallel()

	valueIn := func(s configtest.Site) string {
		member := s.Loaded(t)[0].EtcdMemberConfig()

		return fmt.Sprint(member.AdvertisedSubnets(), member.ExtraArgs())
	}

	const kubernetes = "kubernetesVersion: v1.36.3\n"

	patch := patches.File{Path: "controlplane/p.yaml", Text: etcdSection}
	want := valueIn(initialized(t, "v1.15.0", "v1.14", kubernetes, patch))

	for _, contract := range []string{"v1.15", "v1.14"} {
		s := initialized(t, "v1.15.0", contract, kubernetes, patch)
		patch.Text = s.Follow(t, patch.Path)

		if got := valueIn(s); got != want {
			t.Errorf("with the contract %s, the replacement gives %s, want %s:\n%s", contract, got, want, patch.Text)
		}
	}
}

func TestEveryReplacementIsTried(t *testing.T) {
	t.Parallel()
	tried := map[string]bool{}
	for _, cases := range []map[string]conflictCase{nodeConflictCases(), clusterConflictCases(), {"etcd": {legacy: etcdSection}}} {
		for _, tc := range cases {
			var root yaml.Node
			if err := yaml.Unmarshal([]byte(tc.legacy), &root); err != nil {
				t.Fatal(err)
			}
			patches.Keys(root.Content[0], func(c patches.Conflict) bool { tried[c.Key] = true; return true })
		}
	}
	for _, c := range patches.Conflicts() {
		if len(c.Moves) > 0 && !tried[c.Key] {
			t.Errorf("no case has %s", c.Key)
		}
	}
}

func TestAConflictIsReportedOnceForBothRoles(t *testing.T) {
	t.Parallel()
	s := initialized(t, "v1.14.1", "v1.14", "", inAll("# for Cilium\ncluster:\n  network: {cni: {name: none}}\n  proxy: {disabled: true}\n"))
	f := s.Only(t, "all/p.yaml")
	if t.Log(f); f.Line != 3 || f.Column != 3 {
		t.Errorf("it is at %d:%d", f.Line, f.Column)
	}
	configtest.Contains(t, f.Message, "k8s/n1 (and 2 more)", "cluster.network", "cluster.proxy")
	s.Follow(t, "all/p.yaml")
	if c := s.Loaded(t)[0]; c.K8sFlannelCNIConfig() != nil || c.K8sProxyConfig().Enabled() || len(s.Check(t)) > 0 {
		t.Errorf("Flannel or kube-proxy is left: %s", s.Check(t))
	}
}

func TestAMistakeInAPatchIsReportedOnceAtItsLine(t *testing.T) {
	t.Parallel()
	const sound = "machine:\n  sysctls: {a: b}\n"
	for name, tc := range map[string]struct {
		contract, patch string
		line            int
		want            []string
	}{
		"a typo":                {"v1.14", sound + "  sysctl:\n    a: b\n", 3, []string{"machine.sysctl.a"}},
		"a typo in a document":  {"v1.14", sound + "---\n" + ofKind("KubeNodeConfig", "lables:\n  a: b"), 6, []string{"lables.a"}},
		"a typo in a kind":      {"v1.14", sound + "---\n" + ofKind("KubeNodeConfg", ""), 5, nil},
		"a tab":                 {"v1.14", sound + "  nodeLabels:\n\ta: b\n", 4, []string{"tab"}},
		"a tab behind a value":  {"v1.14", "machine:\n  token: a\n\tsysctls: {}\n", 3, []string{"tab"}},
		"a no-break space":      {"v1.14", "# a\u00a0comment\n" + sound + "  sysfs:\u00a0{a: b}\n", 4, []string{":4:9:", "U+00A0"}},
		"a zero-width space":    {"v1.14", sound + "  sysfs\u200b: {a: b}\n", 3, []string{"U+200B"}},
		"a harmless space":      {"v1.14", sound + "  sysctl: {a: b\u00a0c}\n", 3, []string{"machine.sysctl.a"}},
		"a wrong type":          {"v1.14", sound + "---\n" + ofKind("KubePrismConfig", "port: many"), 6, []string{"wrong type"}},
		"an absent key":         {"v1.14", sound + "  sysfs:\n    c: {$patch: delete}\n", 4, []string{"machine.sysfs.c", "k8s/n1 (and 2 more)"}},
		"a wrong value":         {"v1.14", sound + "---\n" + ofKind("KubeNodeConfig", "labels:\n  a: b\n  c: 'd !'"), 8, []string{"labels.c of KubeNodeConfig", "(and 2 more)"}},
		"a missing value":       {"v1.14", sound + "---\n" + ofKind("UserVolumeConfig", "name: a\nprovisioning: {minSize: 1GiB}"), 6, []string{"disk selector is required"}},
		"the wrong role":        {"v1.14", sound + "---\n" + ofKind("KubeCoreDNSConfig", "enabled: false"), 5, []string{"k8s/n2 (and 1 more)", "controlplane/"}},
		"the installation":      {"v1.14", sound + "  install: {wipe: true}\n", 3, []string{"machine.install", "installDisk"}},
		"mounts":                {"v1.14", sound + "  kubelet: {extraMounts: [{source: /var/a}]}\n", 3, []string{"machine.kubelet.extraMounts", "UserVolumeConfig"}},
		"the hostname":          {"v1.14", sound + "  network: {hostname: ''}\n  features: {stableHostname: true}\n", 3, []string{"HostnameConfig"}},
		"an ignored deletion":   {"v1.13", ofKind("KubeFlannelCNIConfig", "$patch: delete"), 2, []string{"Flannel", "name: none"}},
		"a document is too new": {"v1.13", sound + "---\n" + ofKind("SysctlConfig", "params: {a: b}"), 5, []string{"SysctlConfig", "v1.13.9"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			talos := map[string]string{"v1.13": "v1.13.9", "v1.14": "v1.14.1"}[tc.contract]
			f := initialized(t, talos, tc.contract, "", inAll(tc.patch), patches.File{Path: "all/z.yaml", Text: sound}).Only(t, "all/p.yaml")
			if t.Log(f); f.Line != tc.line {
				t.Errorf("it is in line %d, want %d", f.Line, tc.line)
			}
			configtest.Contains(t, f.String(), tc.want...)
		})
	}
}

func TestI9AReplacementShowsNoSecret(t *testing.T) {
	t.Parallel()
	const labels = "machine:\n  nodeLabels: {hunter2: hunter2}\n"
	for name, files := range map[string][]patches.File{
		"a command prints it": {{Path: "secret.txt", Text: labels}},
		"a template":          {{Path: "all/p.yaml.tmpl", Text: "{{/* two\nlines */}}" + labels}},
		"a login in a URL":    {inAll("machine: {kubelet: {extraArgs: {a: 'https://u:hunter2@example.com'}}}")},
		"Talos redacts it": {
			{Path: "all/a.yaml", Text: ofKind("VolumeConfig", "name: STATE\nencryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}")},
			inAll("machine: {systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 1, static: {passphrase: hunter2}}]}}}"),
		},
		"a command prints it too": {{Path: "secret.txt", Text: "machine: {sysctls: {a: hunter2hunter2}}"}, inAll("machine: {nodeLabels: {a: hunter2hunter2}}")},
	} {
		s := initialized(t, "v1.14.1", "v1.14", "extraConfigPatches: ['exec:cat ../../c/secret.txt']\n", files...)
		if _, err := os.Stat(filepath.Join(s.Dir, "c/secret.txt")); err != nil {
			configtest.Write(t, filepath.Join(s.Dir, "c/secret.txt"), "# nothing\n")
		}
		found := s.Check(t)
		if len(found) != 1 || !strings.Contains(found[0].Hint, ": "+patches.Hidden) || strings.Contains(found.String(), "hunter2") {
			t.Errorf("%s: %s", name, found)
		} else if name == "a template" && found[0].Line != 3 {
			t.Errorf("the finding is in line %d of the template", found[0].Line)
		}
	}
}
