package machineconfig_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// layeredSite returns the site of initialized on Talos 1.14. Names of patches and their texts alternate.
func layeredSite(t *testing.T, contract, defaults string, namesAndTexts ...string) configtest.Site {
	t.Helper()
	var files []patches.File
	for pair := range slices.Chunk(namesAndTexts, 2) {
		files = append(files, patches.File{Path: pair[0], Text: pair[1]})
	}
	return initialized(t, "v1.14.1", contract, defaults, files...)
}

// overriddenIn returns the warnings as "FILE:LINE MESSAGE", without the folder of the patches.
func overriddenIn(found inventory.Findings) (lines []string) {
	for _, f := range found {
		if f.Rule == inventory.RuleConfigOverridden && f.Severity == inventory.Warning {
			lines = append(lines, strings.ReplaceAll(fmt.Sprintf("%s:%d %s", f.File, f.Line, f.Message), "../c/", ""))
		}
	}
	return lines
}

// wantOverridden checks for one warning with a place, a key and a winner, or for none.
func wantOverridden(t *testing.T, found inventory.Findings, want string) {
	t.Helper()
	got := overriddenIn(found)
	if want == "" {
		if len(got) > 0 {
			t.Errorf("a false alarm: %q", got)
		}
		return
	}
	parts := strings.Split(want, " | ")
	if len(got) != 1 || !strings.HasPrefix(got[0], parts[0]+" "+parts[1]+" reaches") || !strings.Contains(got[0], ": "+parts[2]+" ") {
		t.Errorf("want %q, got %q in:\n%s", want, got, found)
	}
}

func TestAPatchValueThatReachesNoNodeIsReported(t *testing.T) {
	t.Parallel()
	const a, b, cp, w = "all/a.yaml", "all/b.yaml", "controlplane/b.yaml", "worker/b.yaml"
	const tuning, pages = "machine:\n  sysctls:\n    vm.swappiness: '10'\n    vm.nr_hugepages: '1024'\n", "all/a.yaml:4 | machine.sysctls.vm.nr_hugepages | "
	few := configtest.Sysctl("vm.nr_hugepages", "128")
	links := func(items string) string { return "machine: {network: {interfaces: [" + items + "]}}" }
	policy := func(body string) string {
		return "cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]" + body + "}}}"
	}
	const sans, mirror = "machine:\n  certSANs:\n    - a.example\n    - b.example\n", "machine: {registries: {mirrors: {docker.io: {endpoints: ['https://a.example']}}}}"
	volume := configtest.Doc("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: '!system_disk'}, maxSize: 1GiB}")
	for name, tc := range map[string]struct {
		files []string
		want  string
	}{
		"overridden":               {[]string{a, tuning, b, few}, pages + "all/b.yaml:1"},
		"overridden in each role":  {[]string{a, tuning, cp, few, w, few}, pages + "controlplane/b.yaml:1 (and 1 more)"},
		"overridden in one role":   {[]string{a, tuning, w, few}, ""},
		"repeated":                 {[]string{a, tuning, b, configtest.Sysctl("vm.nr_hugepages", "1024")}, ""},
		"restored":                 {[]string{a, few, b, configtest.Sysctl("vm.nr_hugepages", "1"), w, few}, ""},
		"deleted":                  {[]string{a, tuning, b, "machine:\n  sysctls:\n    vm.nr_hugepages: {$patch: delete}"}, pages + "all/b.yaml:3"},
		"a deleted section":        {[]string{a, tuning, b, "machine: {sysctls: {$patch: delete}}"}, "all/a.yaml:3 | machine.sysctls.vm.swappiness (and 1 more) | all/b.yaml:1"},
		"a deleted document":       {[]string{a, configtest.Doc("KernelModuleConfig", "name: nbd"), b, configtest.Doc("KernelModuleConfig", "name: nbd\n$patch: delete")}, "all/a.yaml:4 | KernelModuleConfig[nbd] | all/b.yaml:2"},
		"another document":         {[]string{a, configtest.Doc("KernelModuleConfig", "name: nbd"), b, configtest.Doc("KernelModuleConfig", "name: zfs\n$patch: delete")}, ""},
		"a deletion, then a value": {[]string{a, "machine: {features: {kubePrism: {$patch: delete}}}", b, "machine: {features: {kubePrism: {enabled: true, port: 7446}}}"}, ""},
		"an appended list":         {[]string{a, sans, b, "machine: {certSANs: [c.example]}"}, ""},
		"a deleted list":           {[]string{a, sans, b, "machine: {certSANs: {$patch: delete}}", w, "machine: {certSANs: [c.example]}"}, "all/a.yaml:3 | machine.certSANs (and 1 more) | all/b.yaml:1"},
		"a replaced list":          {[]string{a, "cluster: {network: {podSubnets: [172.20.0.0/16]}}", b, "cluster: {network: {podSubnets: [172.21.0.0/16]}}"}, "all/a.yaml:1 | cluster.network.podSubnets | all/b.yaml:1"},
		"a merged item": {
			[]string{a, links("{interface: eth0, mtu: 9000}, {interface: eth1, mtu: 9000}"), b, links("{interface: eth0, mtu: 1500}"), w, links("{interface: eth1, mtu: 9000}")},
			"all/a.yaml:1 | machine.network.interfaces.mtu | all/b.yaml:1",
		},
		"another item":           {[]string{a, links("{interface: eth0, mtu: 9000}"), b, links("{interface: eth1, mtu: 1500}")}, ""},
		"a zero that is ignored": {[]string{a, "machine: {time: {bootTimeout: 120s}}", b, "machine: {time: {bootTimeout: 0s}}"}, ""},
		"another spelling":       {[]string{a, "machine: {time: {bootTimeout: 120s, disabled: no}}", b, "machine: {time: {bootTimeout: 2m, disabled: false}}"}, ""},
		"empty values":           {[]string{a, "machine: {install: {image: ''}, time: {bootTimeout: 0s, servers: []}}", b, "machine: {install: {wipe: false}, time: {disabled: false}}"}, ""},
		"a replaced mapping":     {[]string{"controlplane/a.yaml", policy(", omitManagedFields: true"), cp, policy("")}, "controlplane/a.yaml:1 | cluster.apiServer.auditPolicy.omitManagedFields | controlplane/b.yaml:1"},
		"a volume that grows":    {[]string{a, volume, b, strings.Replace(volume, "maxSize: 1GiB", "grow: true", 1)}, ""},
		"by a JSON patch":        {[]string{a, tuning, b, "- {op: test, path: /machine/sysctls/vm.swappiness, value: '10'}\n- {op: replace, path: /machine/sysctls/vm.nr_hugepages, value: '1'}"}, pages + "all/b.yaml:2"},
		"removed by one":         {[]string{a, sans, b, "- {op: remove, path: /machine/certSANs/1}"}, "all/a.yaml:4 | machine.certSANs | all/b.yaml:1"},
		"of a JSON patch":        {[]string{a, "- {op: add, path: /machine/sysctls, value: {vm.nr_hugepages: '1'}}", b, few}, "all/a.yaml:1 | machine.sysctls.vm.nr_hugepages | all/b.yaml:1"},
		"an inserted item":       {[]string{a, sans, b, "- {op: add, path: /machine/certSANs/0, value: c.example}"}, ""},
		"of a template":          {[]string{a + ".tmpl", "# {{ .name }}\n{{- if true }}\nmachine:\n  nodeLabels:\n    name: {{ .name }}\n{{- end }}", b, "machine: {nodeLabels: {name: x}}"}, "all/a.yaml.tmpl:5 | machine.nodeLabels.name | all/b.yaml:1"},
		"a template spares one":  {[]string{a, tuning, b + ".tmpl", "{{ if ne .name \"n3\" }}" + few + "{{ end }}"}, ""},
		"a template for one":     {[]string{a + ".tmpl", "{{ if eq .name \"n1\" }}\n" + tuning + "{{ end }}", cp, few}, "all/a.yaml.tmpl:5 | machine.sysctls.vm.nr_hugepages | controlplane/b.yaml:1"},
		"the other form":         {[]string{"all/0.yaml", configtest.Doc("SysctlConfig", "params: {vm.nr_hugepages: '1'}"), a, tuning}, pages + "all/0.yaml:4"},
		"both forms agree":       {[]string{a, tuning, b, configtest.Doc("SysctlConfig", "params: {vm.nr_hugepages: '1024', a.b: '1'}")}, ""},
		"a mirror's document":    {[]string{a, mirror, b, configtest.Doc("RegistryMirrorConfig", "name: docker.io\nendpoints: [{url: 'https://b.example'}]")}, "all/a.yaml:1 | machine.registries.mirrors.docker.io.endpoints | all/b.yaml:4"},
		"another mirror":         {[]string{a, mirror, b, configtest.Doc("RegistryMirrorConfig", "name: ghcr.io\nendpoints: [{url: 'https://b.example'}]")}, ""},
		"a disk and a selector":  {[]string{a, "machine:\n  install:\n    disk: /dev/sda\n    diskSelector: {model: SYS}"}, "all/a.yaml:3 | machine.install.disk | all/a.yaml:4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			contract := "v1.13"
			if strings.Contains(strings.Join(tc.files, ""), "{op:") { // JSON patches need a single document
				contract = "v1.11"
			}
			s := layeredSite(t, contract, "", tc.files...)
			s.Loaded(t)
			wantOverridden(t, s.Check(t), tc.want)
		})
	}
}

func TestAnInventoryFieldThatReachesNoConfigIsReported(t *testing.T) {
	t.Parallel()
	const fields, where = "interface: eth0\nmtu: 9000\ndns0: 'fd00:0::1'\nntp: 10.20.0.1\n", "k8s/_defaults.yaml:"
	endpoint := "cluster: {controlPlane: {endpoint: 'https://k8s.example:6443'}}\n"
	mtu := "machine: {network: {interfaces: [{interface: eth0, mtu: 1500}]}}"
	for name, tc := range map[string]struct{ contract, defaults, file, text, want string }{
		"the endpoint":        {"v1.13", "", "all/a.yaml", endpoint, "_defaults.yaml:2 | clusterEndpoint | all/a.yaml:1"},
		"in the other form":   {"v1.14", "", "all/a.yaml", endpoint + deleted("KubeClusterConfig"), "_defaults.yaml:2 | clusterEndpoint | all/a.yaml:1"},
		"as a template":       {"v1.13", "", "all/a.yaml.tmpl", "cluster: {controlPlane: {endpoint: '{{ .clusterEndpoint }}'}}", ""},
		"for workers":         {"v1.13", "", "worker/a.yaml", endpoint, ""},
		"the MTU":             {"v1.13", fields, "all/a.yaml", mtu, where + "3 | mtu | all/a.yaml:1"},
		"in a document":       {"v1.14", fields, "all/a.yaml", configtest.Doc("LinkConfig", "name: eth0\nmtu: 1500"), where + "3 | mtu | all/a.yaml:5"},
		"of another link":     {"v1.14", fields, "all/a.yaml", configtest.Doc("LinkConfig", "name: eth1\nmtu: 1500"), ""},
		"network of patches":  {"v1.13", fields + "networkFrom: patches\n", "all/a.yaml", mtu, where + "3 | mtu | all/a.yaml:1"},
		"servers of the boot": {"v1.13", fields + "networkFrom: patches\n", "all/a.yaml", "machine: {network: {nameservers: [10.0.0.1]}}", ""},
		"one more server":     {"v1.13", fields, "all/a.yaml", "machine: {network: {nameservers: [10.0.0.1]}}", ""},
		"deleted servers":     {"v1.14", fields, "all/a.yaml", deleted("TimeSyncConfig"), where + "5 | ntp | all/a.yaml:2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := layeredSite(t, tc.contract, tc.defaults, tc.file, tc.text)
			for i := 1; i <= 3; i++ {
				file := fmt.Sprintf("%s/nodes/k8s/n%d.yaml", s.Dir, i)
				configtest.Write(t, file, contentOf(t, file)+fmt.Sprintf("ip: 10.20.0.1%d/24\n", i))
			}
			wantOverridden(t, s.Check(t), tc.want)
		})
	}
}

func TestTheErrorAboutAnOverriddenInstallDiskNamesThePatch(t *testing.T) {
	t.Parallel()
	for contract, patch := range map[string]string{
		"v1.13": "#\nmachine:\n  install:\n    diskSelector: {model: SYS}",
		"v1.14": configtest.Doc("UnattendedInstallConfig", "provisioning: {diskSelector: {match: disk.model == 'SYS'}}"),
	} {
		wantOne(t, ownFindings(t, siteOn114(t, contract, "worker", patch)), inventory.Error, inventory.RuleConfigDisk, "../p.yaml:4", "installDisk")
	}
}

func TestAValueIsNotReportedIfANodeThatWasNotCheckedReadsIt(t *testing.T) {
	t.Parallel()
	const endpoint = "cluster: {controlPlane: {endpoint: 'https://k8s.example:6443'}}\n"
	s := layeredSite(t, "v1.13", "", "all/a.yaml", configtest.Sysctl("a.b", "1"), "controlplane/a.yaml", configtest.Sysctl("c.d", "1"),
		"controlplane/b.yaml", "machine:\n  sysctls:\n    a.b: '2'\n    c.d: '2'\n"+endpoint)
	const ofControlPlanes = "controlplane/a.yaml:1 | machine.sysctls.c.d | controlplane/b.yaml:4"
	wantOverridden(t, new(machineconfig.Reviewer).Check(s.Source, s.Nodes(t)[:1]), ofControlPlanes)

	configtest.Write(t, s.Dir+"/c/worker/broken.yaml", "[")
	wantOverridden(t, s.Check(t), ofControlPlanes)

	configtest.Write(t, s.Dir+"/nodes/other/m1.yaml", "labels: {role: worker}\nconfigPatches: [../../c/controlplane/a.yaml]\n")
	wantOverridden(t, s.Check(t), "")
}

func TestAReviewerFollowsValuesAcrossEditsOfOtherNodes(t *testing.T) {
	t.Parallel()
	s, r := layeredSite(t, "v1.13", "", "all/a.yaml", configtest.Sysctl("a.b", "1"), "controlplane/b.yaml", configtest.Sysctl("a.b", "2")), new(machineconfig.Reviewer)
	const want = "all/a.yaml:1 | machine.sysctls.a.b | controlplane/b.yaml:1"
	wantOverridden(t, r.Check(s.Source, s.Nodes(t)), "")
	configtest.Write(t, s.Dir+"/c/worker/b.yaml", configtest.Sysctl("a.b", "3"))
	wantOverridden(t, r.Check(s.Source, s.Nodes(t)), want)

	checkout := configtest.Site{Dir: t.TempDir()}
	if err := os.CopyFS(checkout.Dir, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	checkout.Source.Inventory = checkout.Dir + "/nodes"
	wantOverridden(t, r.Check(checkout.Source, checkout.Nodes(t)), want)
	configtest.Write(t, checkout.Dir+"/nodes/k8s/n4.yaml", "labels: {role: worker}\nconfigPatches: [../../c/all/]\n")
	wantOverridden(t, r.Check(checkout.Source, checkout.Nodes(t)), "")
}

func TestI9AnOverriddenSecretIsNotNamed(t *testing.T) {
	t.Parallel()
	secret := "machine: {nodeLabels: { hunter2.example/a: hunter3}}\n" + configtest.Doc("RegistryAuthConfig", "name: hunter4.example\nusername: u\npassword: hunter5")
	later := "machine: {nodeLabels: {$patch: delete}}\n" + configtest.Doc("RegistryAuthConfig", "name: hunter4.example\npassword: hunter6")
	for name, files := range map[string]map[string]string{
		"ignored by git": {"c/all/a.yaml": secret, "c/.gitignore": "/all/a.yaml\n/all/b.yaml\n"},
		"a command":      {"nodes/k8s/s.txt": secret, "nodes/k8s/_defaults.yaml": "configPatches: ['exec:cat s.txt', ../../c/all/]\n"},
		"secret data": {
			"c/all/a.yaml.tmpl": strings.NewReplacer("hunter2", "{{ .data.a }}", "hunter4", "{{ .data.b }}").Replace(secret), ".gitignore": "/d.yaml\n",
			"d.yaml": "a: hunter2\nb: hunter4\n", "nodes/k8s/_defaults.yaml": "dataFiles: [../../d.yaml]\nconfigPatches: [../../c/all/]\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := layeredSite(t, "v1.13", "", "all/b.yaml", later)
			for file, text := range files {
				configtest.Write(t, s.Dir+"/"+file, text)
			}
			found := s.Check(t)
			if got := overriddenIn(found); len(got) != 2 || strings.Contains(found.String(), "hunter") {
				t.Errorf("findings:\n%s", found)
			}
		})
	}
}

// Each node overrides one value of a shared patch, except for the last.
func BenchmarkValidationOf1000LayeredNodes(b *testing.B) {
	files := map[string]string{"defaults": "configPatches: [../../all/, '../../node/{{ .name }}.yaml']\n", "node/n1.yaml": configtest.Sysctl("x.y", "1")}
	for _, name := range []string{"labels", "kubelet", "cni", "mounts"} {
		for _, f := range patches.Recipe(name, patches.FormOf("v1.13")) {
			files["all/"+name+".yaml"] = f.Text
		}
	}
	files["all/tuning.yaml"] = configtest.Sysctl("a.b", "0")
	for b.Loop() {
		b.StopTimer()
		for i := 2; i <= 1000; i++ { // new texts, so that no config is known
			files[fmt.Sprintf("nodes/k8s/n%d.yaml", i)] = "labels: {role: worker}\n"
			files[fmt.Sprintf("node/n%d.yaml", i)] = configtest.Sysctl("a.b", fmt.Sprint(i, b.Elapsed().Nanoseconds()))
		}
		s := configtest.Generating(b, "v1.13.9", "v1.13", files)
		nodes := s.Nodes(b)
		b.StartTimer()
		if found := new(machineconfig.Reviewer).Check(s.Source, nodes); len(found) > 0 {
			b.Fatal(found)
		}
	}
}
