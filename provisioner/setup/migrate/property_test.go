package migrate_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// setting is some patches by their layers. stays is the section that it keeps in v1alpha1.
type setting struct {
	patches files
	stays   string
}

func inAll(text string) setting { return setting{patches: files{"all": text}} }

func staying(section, text string) setting { return setting{files{"all": text}, section} }

// recipes returns those of the manual.
func recipes() map[string]setting {
	all := map[string]setting{}
	_ = fs.WalkDir(os.DirFS("../../machineconfig/patches/recipes"), ".", func(_ string, d fs.DirEntry, _ error) error {
		name, layers := strings.TrimSuffix(d.Name(), ".yaml"), files{}
		for _, f := range patches.Recipe(name, patches.Legacy) {
			if layer := path.Dir(f.Path); layer != "." { // a schematic is no patch
				layers[layer], all["recipe-"+name] = f.Text, setting{layers, map[string]string{"mounts": "machine.kubelet", "oidc": "cluster.apiServer"}[name]}
			}
		}
		return nil
	})
	return all
}

func nodeSettings() map[string]setting {
	ca := base64.StdEncoding.EncodeToString(must(bundle()).Certs.OS.Crt)
	return map[string]setting{
		"kernel":   inAll("machine:\n  kernel: {modules: [{name: nbd}, {name: vfio, parameters: [a=b]}]}\n  sysctls: {vm.nr_hugepages: '1024'}\n  sysfs: {kernel.mm.ksm.run: '1'}\n"),
		"sysctl":   {patches: files{"all": "machine: {sysctls: {vm.swappiness: '10'}}", "node/w1": "machine: {sysctls: {vm.swappiness: '20'}}"}},
		"host":     inAll("machine:\n  env: {GRPC_GO_LOG_SEVERITY_LEVEL: info}\n  udev: {rules: ['SUBSYSTEM==\"drm\"']}\n  network: {extraHostEntries: [{ip: 10.0.0.1, aliases: [a]}]}\n"),
		"time":     inAll("machine: {time: {servers: [ntp.example], bootTimeout: 2m, disabled: false}, network: {nameservers: [10.0.0.2], disableSearchDomain: true}}"),
		"domains":  {patches: files{"all": "machine: {network: {searchDomains: [a.example]}}", "worker": "machine: {network: {searchDomains: [b.example]}}"}},
		"runtime":  {patches: files{"all": "machine: {baseRuntimeSpecOverrides: {process: {cwd: /a}}}", "node/cp1": "machine: {baseRuntimeSpecOverrides: {hostname: b}}"}},
		"features": inAll("machine: {features: {kubePrism: {port: 7446}, hostDNS: {resolveMemberNames: true}, imageCache: {localEnabled: true}}}"),
		"kubespan": inAll("machine: {network: {kubespan: {enabled: true, mtu: 1400}}}"),
		"nodeIP":   inAll("machine: {kubelet: {nodeIP: {validSubnets: [10.20.0.0/24]}, registerWithFQDN: true}, nodeAnnotations: {a: b}}"),
		"label":    {patches: files{"controlplane": "machine:\n  nodeLabels:\n    node.kubernetes.io/exclude-from-external-load-balancers:\n      $patch: delete\n"}},
		"pod":      inAll("machine:\n  pods:\n    - apiVersion: v1\n      kind: Pod\n      metadata: {name: a}\n      spec: {containers: [{name: a, image: b}]}\n"),
		"login":    inAll("machine: {registries: {config: {r.example: {auth: {username: a, password: hunter2}, tls: {ca: " + ca + "}}}}}"),
		"cri":      inAll("machine:\n  files:\n    - path: /etc/cri/conf.d/20-customization.part\n      op: create\n      content: '[a]'\n"),
		"file":     staying("machine.files", "machine: {files: [{path: /var/a, op: create, content: b, permissions: 0o644}]}"),
		"disk":     {patches: files{"node/w1": "machine:\n  install:\n    diskSelector:\n      model: SYS # the small one\n"}},
		"cmdline":  staying("machine.install", "machine: {install: {extraKernelArgs: [nomodeset], grubUseUKICmdline: false}}"),
		"route":    staying("machine.network.interfaces", "machine: {network: {interfaces: [{interface: eno2, addresses: [10.9.0.2/24]}]}}"),
		"template": inAll("{{- $zone := .data.zone }}\nmachine:\n  nodeLabels:\n    zone: {{ $zone }}-{{ .name }}\n  kubelet:\n    extraArgs:\n      {{- toYaml .data.args | nindent 6 }}\n" +
			"{{- if eq .name \"w1\" }}\n  kernel:\n    modules:\n    {{- range .data.modules }}\n      - name: {{ . }}\n    {{- end }}\n{{- else }}\ncluster:\n  coreDNS:\n    disabled: {{ .data.small }}\n{{- end }}\n"),
	}
}

func clusterSettings() map[string]setting {
	const webhook = "{type: Webhook, name: own, webhook: {timeout: 3s}}"
	return map[string]setting{
		"subnets":    inAll("cluster: {network: {dnsDomain: a.local, podSubnets: [172.20.0.0/16], serviceSubnets: [172.30.0.0/16]}}"),
		"components": inAll("cluster:\n  apiServer: {extraArgs: {a: b}}\n  controllerManager: {extraArgs: {bind-address: 0.0.0.0}}\n  scheduler: {config: {parallelism: 4}}\n"),
		"override":   {patches: files{"all": "cluster: {apiServer: {env: {A: b}}}", "controlplane": "cluster: {apiServer: {env: {A: c}}}", "worker": "cluster: {apiServer: {env: {A: d}}}"}},
		"admission":  inAll("cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {exemptions: {namespaces: [rook]}}}]}}"),
		"audit":      inAll("cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}}"),
		"authorizer": inAll("cluster: {apiServer: {authorizationConfig: [" + webhook + ", {type: Node, name: node}, {type: RBAC, name: roles}]}}"),
		"talosAPI":   inAll("machine: {features: {kubernetesTalosAPIAccess: {enabled: true, allowedRoles: ['os:reader'], allowedKubernetesNamespaces: [a]}}}"),
		"manifests":  inAll("cluster:\n  extraManifests: [https://a.example/b/c.yaml]\n  inlineManifests:\n    - name: a\n      contents: |\n        apiVersion: v1\n        kind: Namespace\n        metadata: {name: a}\n"),
		"endpoint":   inAll("cluster: {controlPlane: {endpoint: 'https://k8s.example:6443'}}"),
		"taint":      {patches: files{"all": "cluster: {allowSchedulingOnControlPlanes: true}", "node/cp2": "cluster: {allowSchedulingOnControlPlanes: false}"}},
		"service":    inAll("cluster: {discovery: {registries: {service: {endpoint: 'https://d.example/'}}}}"),
		"registry":   staying("cluster.discovery", "cluster: {discovery: {registries: {kubernetes: {disabled: false}}}}"),
		"oidc":       staying("cluster.apiServer", "cluster: {apiServer: {extraArgs: {oidc-issuer-url: 'https://a.example', oidc-client-id: b}}}"),
		"volumes":    staying("cluster.scheduler", "cluster: {scheduler: {extraVolumes: [{hostPath: /var/a, mountPath: /a}]}}"),
		"aescbc":     {files{"controlplane": "cluster: {aescbcEncryptionSecret: " + strings.Repeat("A", 43) + "=}"}, "cluster.secretboxEncryptionSecret"},
		"metrics":    inAll("cluster: {proxy: {extraArgs: {metrics-bind-address: '0.0.0.0:10249', ipvs-strict-arp: 'true'}}}"),
		"mask":       {patches: files{"controlplane": "cluster: {controllerManager: {extraArgs: {node-cidr-mask-size-ipv4: '25'}}}"}},
	}
}

func settings() map[string]setting {
	all := recipes()
	maps.Copy(all, nodeSettings())
	maps.Copy(all, clusterSettings())
	return all
}

func filesOf(names ...string) files {
	all := files{}
	for _, name := range names {
		for layer, text := range settings()[name].patches {
			if layer == "all" && name == "talosAPI" { // Talos refuses it on a worker
				layer = "controlplane"
			}
			all["c/"+layer+"/"+name+".yaml"+map[bool]string{true: ".tmpl"}[strings.Contains(text, "{{")]] = text
		}
	}
	return all
}

func TestEachSettingMovesUnlessItHasNoEquivalent(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	for name, s := range settings() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := newSite(t, "v1.13", filesOf(name))
			if plan := site.migrate(); strings.Join(keptOf(plan), "; ") != s.stays {
				t.Errorf("%+v stays, want %q", plan.Kept, s.stays)
			}
			for id, config := range site.configs() {
				legacy, _, _ := bytes.Cut(config, []byte("\n---"))
				hasDocument := func(c patches.Conflict) bool { return c.Key != "cluster.etcd" } // in Talos 1.14
				if keys := patches.Keys(rootOf(legacy), hasDocument); s.stays == "" && len(keys) > 0 {
					t.Errorf("%s still has %q", id, keys)
				}
			}
		})
	}
}

func rootOf(text []byte) *yaml.Node {
	for d := range input.Documents(text) {
		return d.Root
	}
	return nil
}

// The clusters begin as patches, as a tree of topf, and as adopted configs that were generated or handwritten.
// MIGRATE_SEEDS=200 tries more clusters.
func TestRandomClustersKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	seeds, _ := strconv.Atoi(os.Getenv("MIGRATE_SEEDS"))
	for seed := range max(seeds, 16) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(uint64(seed), 0)) //nolint:gosec // it must be repeatable
			names := slices.DeleteFunc(slices.Sorted(maps.Keys(settings())), func(string) bool { return random.IntN(3) > 0 })
			all := filesOf(names...)
			if all[defaults] = folders; seed%2 == 1 {
				all[defaults] += "gateway: 10.20.0.1\ninterface: eno1\ndns0: 10.20.0.2\nntp: 10.20.0.3\nvip: 10.20.0.10\n"
				for i, name := range []string{"cp1", "cp2", "w1"} {
					all["nodes/k8s/"+name+".yaml"] = fmt.Sprintf("serial: S%d\nip: 10.20.0.1%d/24\nlabels: {role: %s}\n", i, i+1, []string{"controlplane", "worker"}[i/2])
				}
			}
			t.Log(names)
			contract := fmt.Sprintf("v1.%d", 9+seed%5)
			s := newSite(t, contract, all)
			switch seed / 2 % 4 {
			case 1:
				s = newSite(t, contract, asTopfTree(all))
			case 2:
				s = s.adopt(s.configs())
			case 3:
				s = s.adopt(asHandwritten(s.configs(), random))
			}
			for _, k := range s.migrate().Kept {
				if k.Remedy == "" && !slices.ContainsFunc(names, func(name string) bool { return settings()[name].stays == k.Section }) {
					t.Errorf("%s stays without a remedy: %s", k.Section, k.Reason)
				}
			}
		})
	}
}

// restatesDefault has the keys of a migrated config that change nothing, because Talos has their values by default, or ignores them.
var restatesDefault = []string{
	"version", "debug", "persist", "machine.ca.key", "HostnameConfig.auto", "TimeSyncConfig.enabled", "VolumeConfig.encryption.keys[].slot",
	"KubeProxyConfig.config", "KubeCoreDNSConfig", "KubeCoreDNSConfig.enabled",
	"CRICustomizationConfig.name", "DiscoveryServiceConfig.name", "KubeExternalManifestConfig.name", "KubeStaticPodConfig.name", // v1alpha1 has no such names
}

// isIgnored reports whether a node does the same without a key. A worker is the default, and applies no manifests.
func isIgnored(id, key string) bool {
	return slices.Contains(restatesDefault, key) || id == "k8s/w1" && (key == "machine.type" || strings.Contains(key, "ManifestConfig"))
}

func TestDroppingAnySettingOfTheResultIsNoticed(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(settings())), func(name string) bool {
		return settings()[name].stays != "" || name == "recipe-kube-proxy" || name == "template" || name == "taint" // these two disable what others set
	})
	s := newSite(t, "v1.13", filesOf(names...))
	before := s.configs()
	s.migrate()
	for _, id := range []string{"k8s/cp1", "k8s/w1"} {
		config := s.configs()[id]
		old := must(canonical.Of(before[id], canonical.Hardware{}))
		for name, rest := range withoutEachValue(config) {
			form, err := canonical.Of(rest, canonical.Hardware{})
			noticed := err != nil || slices.ContainsFunc(canonical.Diff(old, form), func(c canonical.Change) bool { return !c.Inherent })
			if !noticed && !isIgnored(id, name) {
				t.Errorf("%s means the same without %s", id, name)
			}
		}
	}
}

// withoutEachValue yields a config without one document, key or list item at a time.
func withoutEachValue(config []byte) func(yield func(string, []byte) bool) {
	return func(yield func(string, []byte) bool) {
		documents := slices.Collect(input.Documents(config))
		for i, d := range documents {
			emit := func(name string, text []byte) {
				texts := make([][]byte, 0, len(documents))
				for _, other := range documents {
					texts = append(texts, other.Text)
				}
				texts[i] = text
				yield(name, bytes.Join(texts, []byte("\n---\n")))
			}
			var head struct{ Kind string }
			if _ = d.Root.Decode(&head); head.Kind != "" {
				emit(head.Kind, nil)
			}
			dropEach(d.Root, head.Kind, func(name string) { emit(strings.TrimPrefix(name, "."), must(yaml.Marshal(d.Root))) })
		}
	}
}

func dropEach(node *yaml.Node, name string, visit func(string)) {
	whole, width := node.Content, map[yaml.Kind]int{yaml.MappingNode: 2, yaml.SequenceNode: 1}[node.Kind]
	for i := 0; i < len(whole); i += width {
		below, value := name+"[]", whole[i+width-1]
		if width == 2 {
			below = name + "." + whole[i].Value
		}
		if len(value.Content) > 0 {
			dropEach(value, below, visit)
		} else if !slices.Contains([]string{"apiVersion", "kind"}, whole[i].Value) || strings.Count(below, ".") > 1 {
			node.Content = slices.Delete(slices.Clone(whole), i, i+width)
			visit(below)
			node.Content = whole
		}
	}
}
