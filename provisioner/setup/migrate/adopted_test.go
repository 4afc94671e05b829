package migrate_test

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

func TestTheTemplatesOfAnAdoptedClusterAreMigrated(t *testing.T) {
	const bond = "machine: {network: {nameservers: [10.20.0.53], interfaces: [{interface: bond0, mtu: 9000, bond: {mode: active-backup, interfaces: [eno1, eno2]}, vlans: [{vlanId: 40, addresses: ['{{ .cidr }}']}]}]}}\n"
	for name, c := range map[string]struct{ contract, fields, patch string }{
		"a bond":           {"v1.13", "mtu: 9000\nvlan: 40\ndns0: 10.20.0.53\nbond: {members: [eno1, eno2], mode: active-backup}\n", bond},
		"a plain NIC":      {"v1.13", "", "machine: {network: {interfaces: [{interface: eno1, addresses: ['{{ .cidr }}']}]}}\n"},
		"DHCP, a selector": {"v1.13", "", "machine: {install: {diskSelector: {serial: '{{ .serial }}'}}}\n"},
		"no documents":     {"v1.10", "", "machine: {sysctls: {vm.a: b}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			tree := files{defaults: folders + "networkFrom: patches\nnetmask: 24\n" + c.fields}
			for i, node := range []string{"cp1", "cp2", "w1"} {
				number := string(rune('1' + i))
				tree["nodes/k8s/"+node+".yaml"] = "serial: S" + number + "\nip: 10.20.0." + number + "\nlabels: {role: " + []string{"controlplane", "controlplane", "worker"}[i] + "}\n"
			}
			theirs := newSite(t, c.contract, tree)
			theirs.write(files{"c/all/theirs.yaml.tmpl": c.patch})
			theirs.adopt(theirs.configs()).migrate()
		})
	}
}

// adopt returns the repository that `cluster adopt` writes if the nodes of a site run some configs.
func (s site) adopt(configs map[string][]byte) site {
	s.t.Helper()
	running := make([]derive.RunningNode, 0, len(configs))
	for _, n := range s.nodes() {
		running = append(running, derive.RunningNode{Node: n, Config: must(machineconfig.Parse(configs[n.ID()]))})
	}
	d, err := derive.Patches(running)
	if err != nil {
		s.t.Fatal(err)
	}
	tree := s.files()
	maps.DeleteFunc(tree, func(name, _ string) bool { return !strings.HasPrefix(name, "nodes/k8s/") })
	tree["secrets.yaml"] = string(d.Files[0].Data)
	for _, f := range d.Files[1:] {
		tree["c/"+f.Path] = string(f.Data)
		if strings.Contains(f.Path, "-secrets") {
			tree["c/.gitignore"] += "/" + f.Path + "\n"
		}
	}
	for _, r := range d.Nodes {
		file := "nodes/" + r.Node.File
		if label := r.Node.Labels[derive.AutoHostnameLabel]; label != "" {
			tree[file] = strings.Replace(tree[file], "}", ", "+derive.AutoHostnameLabel+": "+label+"}", 1)
		}
		tree[file] += "networkFrom: patches\nclusterEndpoint: " + r.Node.ClusterEndpoint + "\ninstallDisk: " + cmp.Or(r.Node.InstallDisk, "null") + "\n"
	}
	return newSite(s.t, d.Nodes[0].Node.VersionContract, tree)
}

// generatedOnly are the keys that `talosctl gen config` writes, and that people leave out.
var generatedOnly = []string{
	"machine.install.wipe", "machine.install.grubUseUKICmdline", "machine.kubelet.defaultRuntimeSeccompProfileEnabled",
	"machine.kubelet.disableManifestsDirectory", "machine.features.kubePrism", "machine.features.hostDNS", "machine.features.stableHostname",
	"machine.features.diskQuotaSupport", "machine.nodeLabels", "cluster.network.dnsDomain", "cluster.network.podSubnets",
	"cluster.apiServer.auditPolicy", "cluster.apiServer.admissionControl", "cluster.apiServer.certSANs", "cluster.discovery.registries", "auto",
}

// asHandwritten returns configs without some of the generatedOnly keys.
func asHandwritten(configs map[string][]byte, random *rand.Rand) map[string][]byte {
	return withoutKeys(configs, slices.DeleteFunc(slices.Clone(generatedOnly), func(string) bool { return random.IntN(2) == 0 })...)
}

func withoutKeys(configs map[string][]byte, keys ...string) map[string][]byte {
	edited := map[string][]byte{}
	for id, config := range configs {
		for d := range input.Documents(config) {
			for _, key := range keys {
				removeKey(d.Root, strings.Split(key, "."))
			}
			edited[id] = slices.Concat(edited[id], []byte("---\n"), must(yaml.Marshal(d.Root)))
		}
	}
	return edited
}

func removeKey(node *yaml.Node, path []string) {
	for i := 0; i+1 < len(node.Content); i += 2 {
		switch {
		case node.Content[i].Value != path[0]:
		case len(path) == 1:
			node.Content = slices.Delete(node.Content, i, i+2)
		default:
			removeKey(node.Content[i+1], path[1:])
		}
	}
}

// asTopfTree returns patches with the directories, file names and template values of topf.
func asTopfTree(ours files) files {
	paths := strings.NewReplacer("/controlplane/", "/control-plane/00-", "/all/", "/all/00-", ".tmpl", ".tpl")
	values := strings.NewReplacer("{{ .name", "{{ .Node.Host", "eq .name", "eq .Node.Host", " .data.", " .Data.")
	theirs := files{
		"c/all/00-install.yaml.tpl": "machine:\n  install:\n    image: registry.example/installer:{{ .TalosVersion }}\n",
		"c/all/01-host.yaml.tpl":    "machine:\n  nodeAnnotations:\n    host: {{ .Node.Host | quote }}\n{{- if eq .Node.Role \"control-plane\" }}\ncluster:\n  apiServer:\n    certSANs:\n      - {{ .ClusterName }}.example\n{{- end }}\n",
	}
	for name, text := range ours {
		if strings.HasPrefix(name, "c/") {
			name, text = paths.Replace(name), values.Replace(text)
		}
		theirs[name] = text
	}
	return theirs
}

func TestAnAdoptedHostnameWithoutAutoIsMigrated(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", nil)
	s = s.adopt(withoutKeys(s.configs(), generatedOnly...))
	if contract := s.nodes()[0].VersionContract; contract == "v1.13" {
		t.Fatalf("the generator of %s has auto already", contract)
	}
	if got, want := keptOf(s.migrate()), []string{"cluster.discovery", "machine.install", "machine.kubelet"}; !slices.Equal(got, want) {
		t.Errorf("%q stay, want %q", got, want)
	}
}

func TestAnAdoptedClusterThatWasHalfMovedByHandMovesTheRest(t *testing.T) {
	t.Parallel()
	for _, section := range inventory.LegacySectionNames()[2:] { // the links and GRUB would change
		t.Run(section, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "v1.14", files{defaults: folders + "legacySections: [" + section + "]\n"})
			configs := s.configs()
			s.write(files{defaults: folders})
			if plan := s.adopt(configs).migrate(); len(plan.Kept) > 0 {
				t.Errorf("%+v stays", plan.Kept)
			}
		})
	}
}

func TestTheOnlyNodeOfARoleDoesNotPassOnAValueThatDiffersByNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/a.yaml.tmpl": "machine: {nodeLabels: {rack: 'r{{ .serial }}'}}"})
	s = s.adopt(s.configs())
	s.migrate()
	s.write(files{"nodes/k8s/w2.yaml": "serial: S4\nlabels: {role: worker}\n"})
	for id, want := range map[string]string{"k8s/w1": "rS3", "k8s/w2": ""} {
		if got := providerOf(s.configs()[id]).K8sNodeConfig().Labels()["rack"]; got != want {
			t.Errorf("%s is in the rack %q, want %q", id, got, want)
		}
	}
}
