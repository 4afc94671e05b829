package machineconfig_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestDataIsMergedFromTheRootToTheNode(t *testing.T) {
	t.Parallel()
	s := configtest.WithPatches(t, "v1.13", map[string]string{
		"defaults":          "configPatches: [../../p/]\ndataFiles: [../../k8s.yaml]\ndata: {b: defaults, c: defaults, d: defaults, e: defaults}\n",
		"nodes/k8s/n1.yaml": "labels: {role: worker}\ndataFiles: ['../../{{ .name }}.yaml']\ndata: {d: node, e: null}\n",
		"k8s.yaml":          "a: first\nb: first\n", "n1.yaml": "c: second\nd: second\n",
		"p/a.yaml.tmpl": `machine: {sysctls: {a: "{{ values .data }} {{ .Data.d }} {{ keys .Node.Data }}"}}`,
	})
	configtest.Contains(t, string(s.Render(t).Data()), "[first defaults second node] defaults [c d]")
}

func TestSubnetsAreReadFromATemplateWithData(t *testing.T) {
	t.Parallel()
	s := configtest.WithPatches(t, "v1.13", map[string]string{
		"defaults": configtest.WithDataFile, "p/private.data": "pods: 10.200.0.0/16\n", "p/a.tmpl": "cluster: {network: {podSubnets: [{{ .data.pods }}]}}\n",
	})
	if pods, services, err := s.Source.Subnets(s.One(t)); pods != "10.200.0.0/16" || services != "" || err != nil {
		t.Errorf("pods %q, services %q: %v", pods, services, err)
	}
}

func TestAChangeOfDataChangesTheConfigAndItsCheck(t *testing.T) {
	t.Parallel()
	s := configtest.WithPatches(t, "v1.13", map[string]string{"defaults": configtest.WithDataFile, "p/private.data": "n: 1\n", "p/a.tmpl": configtest.Sysctl("a", "{{ .data.n }}")})
	var reviewer machineconfig.Reviewer
	seen := map[string]bool{}
	for _, edit := range [][2]string{{"p/private.data", "n: 2\n"}, {"p/private.data", "n: 3\n"}, {"nodes/k8s/_defaults.yaml", configtest.WithDataFile + "data: {n: 4}\n"}} {
		configtest.Write(t, filepath.Join(s.Dir, edit[0]), edit[1])
		fingerprint, err := s.Source.Fingerprint(s.One(t))
		if findings := reviewer.Check(s.Source, s.Nodes(t)); err != nil || findings.HasErrors() || seen[fingerprint] {
			t.Errorf("after %q the fingerprint is the same: %t; %v\n%s", edit[1], seen[fingerprint], err, findings)
		}
		seen[fingerprint] = true
	}
	if err := os.Remove(filepath.Join(s.Dir, "p/private.data")); err != nil {
		t.Fatal(err)
	}
	// I20: no template needs the file now, but it may have overridden a value.
	if findings := reviewer.Check(s.Source, s.Nodes(t)); configtest.Having(findings, inventory.RuleConfigFile, inventory.Error, "private.data") != 1 || findings[0].Line != 2 {
		t.Errorf("without the file: %s", findings)
	}
}

func TestI9AnErrorHasNoSecretData(t *testing.T) {
	t.Parallel()
	for _, template := range []string{
		`{{ fail .data.s }}`, `{{ fail (printf "map has no entry for key %q" .data.s) }}`, `{{ range .data.s }}{{ end }}`, `{{ fromJson .data.s }}`,
		`{{ regexMatch (print "(" .data.s) "" }}`, `{{ .data.s }}`, `machine: {type: {{ .data.s }}}`, `debug: {{ .data.s }}`, `machine: {install: {disk: /dev/a, image: {{ .data.s }}}}`,
		`machine: {network: {hostname: {{ .data.s }}}}`, `cluster: {network: {podSubnets: [{{ .data.s }}]}}`, `machine: {install: {disk: {{ .data.s }}}}`,
		`machine: {network: {interfaces: [{interface: {{ .data.s }}, addresses: [{{ .data.s }}]}]}}`, `cluster: {controlPlane: {endpoint: {{ .data.s }}}}`,
		`machine: { {{ .data.s }}: a}`, `machine: { {{ .data.s | upper }}: a}`, `machine: {install: { {{ .data.s | b64enc }}: {a: b}}}`, `[{op: add, path: /machine/{{ .data.s }}, value: a}]`,
		`machine: {nodeLabels: { {{ .data.s }}: {$patch: delete}}}`, `machine: {nodeLabels: { {{ .data.s | upper }}: "${A}"}}`, `machine: {nodeLabels: { {{ .data.s | upper }}: "a b"}}`,
		`{apiVersion: v1alpha1, kind: {{ .data.s }}}`, `{apiVersion: v1alpha1, kind: LinkConfig, name: a, {{ .data.s }}: a}`,
		`cluster: {inlineManifests: [{name: {{ .data.s }}, contents: "a: [b"}]}`,
	} {
		s := configtest.WithPatches(t, "v1.13", map[string]string{"defaults": configtest.WithDataFile, "p/private.data": "s: hunter2", "p/a.tmpl": template})
		if text := s.Check(t).String(); regexp.MustCompile(`(?i)hunter2|aHVudGVy`).MatchString(text) {
			t.Errorf("%s: %s", template, text)
		}
	}
}

func TestI9AnUnknownKeyOfASecretPatchIsOnlyNamedIfTheRepositoryShowsIt(t *testing.T) {
	keys := needs.Sops(t)
	patch := map[string]string{"a.yaml": "machine:\n  registries: {config: {a.example: {auth: {username: me, password: abc,hunter2}}}}\n"}
	for _, way := range []string{"command", "ignored", "absolute", "sops"} {
		text := configtest.SiteFrom(t, way, keys, patch).Check(t).String()
		if !strings.Contains(text, "unknown keys: machine.registries.config.") || strings.Contains(text, "hunter2") != (way == "sops") {
			t.Errorf("%s: %s", way, text)
		}
	}
}

func TestAPathGetsOnlyTheInventorysOwnData(t *testing.T) {
	t.Parallel()
	files := map[string]string{"secret.yaml": "zone: b\nother: b\n", "a.yaml": configtest.Sysctl("from", "a"), "b.yaml": configtest.Sysctl("from", "b")}
	files["nodes/k8s/n1.yaml"] = "labels: {role: worker}\ndataFiles: [../../secret.yaml]\n"
	files["defaults"] = "data: {zone: a}\nconfigPatches: ['../../{{ .data.zone }}.yaml']\n"
	configtest.Contains(t, string(configtest.Generating(t, "v1.14.1", "v1.13", files).Render(t).Data()), "from: a")
	files["defaults"] = "configPatches: ['../../{{ .data.other }}.yaml']\n"
	configtest.Contains(t, configtest.Generating(t, "v1.14.1", "v1.13", files).Refused(t), "no value for other")
}

func TestATreeOfTopfWorksAsItIs(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"{{ .labels.role }}/", "{{ .labels.role }}/*.tpl", "{{ .Node.Role }}/"} {
		s := configtest.Generating(t, "v1.14.1", "v1.13", map[string]string{
			"defaults":                   "configPatches: [../../t/all/, '../../t/" + role + "', '../../t/node/{{ .name }}/', ../../one.tpl, ../../carried.tpl]\ndata: {routes: [a]}\n",
			"nodes/k8s/n1.yaml":          "labels: {role: controlplane}\ndata: {routes: [b]}\n",
			"t/all/a.yaml.tpl":           configtest.Sysctl("all", "{{ .ClusterName }} {{ .Data.routes }} {{ .Node.Data.routes }}"),
			"t/control-plane/a.yaml.tpl": configtest.Sysctl("role", "{{ .Node.Role }}"),
			"t/node/n1/a.yaml.tpl":       configtest.Sysctl("own", "{{ add 1 2 }}x"),
			"one.tpl":                    configtest.Sysctl("one", "{{ .Node.Host }}"),
			"carried.tpl":                "machine: {files: [" + configtest.FileWith("/var/a", "{{ .Values.name }}") + "]}",
		})
		configtest.Contains(t, string(s.Render(t).Data()), "all: k8s [a] [b]", "role: control-plane", "own: 3x", "one: n1", "{{ .Values.name }}")
		if findings := s.Check(t); findings.HasErrors() || configtest.Having(findings, inventory.RuleConfigUnread, inventory.Warning, "") > 0 {
			t.Errorf("%s: %s", role, findings)
		}
	}
}

func TestATemplateThatReadsTheEnvironmentIsToldToUseDataFiles(t *testing.T) {
	t.Parallel()
	for _, function := range []string{"env", "expandenv"} {
		s := versionSite(t, "worker", "v1.13.9", "v1.36.3", "# none\n")
		node := filepath.Join(s.Dir, "nodes/prod/node-01.yaml")
		text, err := os.ReadFile(node)
		if err != nil {
			t.Fatal(err)
		}
		configtest.Write(t, node, strings.Replace(string(text), "../../p.yaml", "../../all/", 1))
		configtest.Write(t, filepath.Join(s.Dir, "all/key.yaml.tpl"), "machine:\n  env: {KEY: '{{ "+function+" \"TS_KEY\" }}'}\n")
		findings := s.Check(t)
		if len(findings) != 1 {
			t.Fatalf("findings:\n%s", findings)
		}
		configtest.Contains(t, findings[0].Hint, "dataFiles", "{{ .data.NAME }}")

		configtest.Write(t, filepath.Join(s.Dir, "nodes/prod/_defaults.yaml"), "dataFiles: [../../data.yaml]\n")
		configtest.Write(t, filepath.Join(s.Dir, "data.yaml"), "TS_KEY: planted\n")
		configtest.Write(t, filepath.Join(s.Dir, "all/key.yaml.tpl"), "machine:\n  env: {KEY: '{{ .data.TS_KEY }}'}\n")
		configtest.Contains(t, string(s.Render(t).Data()), "KEY: planted")
	}
}

// The finding hides a value of secret data, whereas that of the running config has it.
func TestAChangeMayKeepARiskWithSecretDataButNotReplaceIt(t *testing.T) {
	t.Parallel()

	s := configtest.WithPatches(t, "v1.13", map[string]string{
		"defaults": configtest.WithDataFile, ".gitignore": "/p/private.data\n", "p/private.data": "label: node-role.kubernetes.io/hunter2\n",
		"p/a.tmpl": `machine: {kubelet: {extraArgs: {node-labels: "{{ .data.label }}=a"}}}`,
	})
	running, err := machineconfig.Parse(s.Render(t).Data())
	if err != nil {
		t.Fatal(err)
	}

	if found, err := s.Source.CheckChange(s.One(t), running, nil); err != nil || len(found) > 0 {
		t.Errorf("the same label: error %v, findings:\n%s", err, found)
	}

	configtest.Write(t, filepath.Join(s.Dir, "p/private.data"), "label: node-role.kubernetes.io/hunter34\n")
	if found, err := s.Source.CheckChange(s.One(t), running, nil); err != nil || found.Count(inventory.Error) != 1 {
		t.Errorf("another label: error %v, findings:\n%s", err, found)
	}
}
