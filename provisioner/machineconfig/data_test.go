package machineconfig_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

const withDataFile = "configPatches: [../../p/]\ndataFiles: [../../p/private.data]\n"

func TestDataIsMergedFromTheRootToTheNode(t *testing.T) {
	t.Parallel()
	s := withPatches(t, "v1.13", map[string]string{
		"defaults":          "configPatches: [../../p/]\ndataFiles: [../../k8s.yaml]\ndata: {b: defaults, c: defaults, d: defaults, e: defaults}\n",
		"nodes/k8s/n1.yaml": "labels: {role: worker}\ndataFiles: ['../../{{ .name }}.yaml']\ndata: {d: node, e: null}\n",
		"k8s.yaml":          "a: first\nb: first\n", "n1.yaml": "c: second\nd: second\n",
		"p/a.yaml.tmpl": `machine: {sysctls: {a: "{{ values .data }} {{ .Data.d }} {{ keys .Node.Data }}"}}`,
	})
	contains(t, string(s.render(t).Data()), "[first defaults second node] defaults [c d]")
}

func TestSubnetsAreReadFromATemplateWithData(t *testing.T) {
	t.Parallel()
	s := withPatches(t, "v1.13", map[string]string{
		"defaults": withDataFile, "p/private.data": "pods: 10.200.0.0/16\n", "p/a.tmpl": "cluster: {network: {podSubnets: [{{ .data.pods }}]}}\n",
	})
	if pods, services, err := s.source.Subnets(s.one(t)); pods != "10.200.0.0/16" || services != "" || err != nil {
		t.Errorf("pods %q, services %q: %v", pods, services, err)
	}
}

func TestAChangeOfDataChangesTheConfigAndItsCheck(t *testing.T) {
	t.Parallel()
	s := withPatches(t, "v1.13", map[string]string{"defaults": withDataFile, "p/private.data": "n: 1\n", "p/a.tmpl": sysctl("a", "{{ .data.n }}")})
	var reviewer machineconfig.Reviewer
	seen := map[string]bool{}
	for _, edit := range [][2]string{{"p/private.data", "n: 2\n"}, {"p/private.data", "n: 3\n"}, {"nodes/k8s/_defaults.yaml", withDataFile + "data: {n: 4}\n"}} {
		write(t, filepath.Join(s.dir, edit[0]), edit[1])
		fingerprint, err := s.source.Fingerprint(s.one(t))
		if findings := reviewer.Check(s.source, s.nodes(t)); err != nil || findings.HasErrors() || seen[fingerprint] {
			t.Errorf("after %q the fingerprint is the same: %t; %v\n%s", edit[1], seen[fingerprint], err, findings)
		}
		seen[fingerprint] = true
	}
	if err := os.Remove(filepath.Join(s.dir, "p/private.data")); err != nil {
		t.Fatal(err)
	}
	// I20: no template needs the file now, but it may have overridden a value.
	if findings := reviewer.Check(s.source, s.nodes(t)); having(findings, inventory.RuleConfigFile, inventory.Error, "private.data") != 1 || findings[0].Line != 2 {
		t.Errorf("without the file: %s", findings)
	}
}

func TestI9ADiffShowsPlainDataAndNothingThatIsMadeOfSecretData(t *testing.T) {
	t.Parallel()
	const template = `machine:
  sysctls:
    plain: {{ .data.plain | upper }}
    encoded: {{ .data.word | b64enc }}
    part: {{ .data.word | trunc 3 }}
    divided: "{{ div .data.pin 10 }}"
    flag: "{{ .data.flag }}"
    {{ .data.word | upper }}: a
  files:
  - path: /var/a
    op: create
    content: |
      user={{ .data.plain }}
      password={{ .data.word | replace "e" "3" }}
---
apiVersion: v1alpha1
kind: ExtensionServiceConfig
name: {{ .data.word | title }}
environment: [A=b]
`
	read := func(plain, secrets string) machineconfig.Config {
		return withPatches(t, "v1.13", map[string]string{"defaults": withDataFile + "data: {plain: " + plain + "}\n", "p/private.data": secrets, "p/a.tmpl": template}).read(t)
	}
	empty, old, wanted := withPatches(t, "v1.13", nil).read(t), read("ann", "{word: zebrafish, pin: 47110, flag: true}"), read("bob", "{word: zebrafish, pin: 81500, flag: false}")
	added, changed := textOfChanges(changesTo(t, empty, wanted)), textOfChanges(changesTo(t, old, wanted))
	contains(t, added, "BOB", "user=bob")
	contains(t, changed, "-plain: ANN", "+plain: BOB", "machine.sysctls.divided changed [p/a.tmpl]", "machine.sysctls.flag")
	for _, secret := range []string{"emVicmFmaXNo", "zeb", "ZEBRA", "Zebra", "z3bra", "4711", "8150", "true", "false"} {
		if strings.Contains(added+changed, secret) {
			t.Errorf("%s is shown:\n%s%s", secret, added, changed)
		}
	}
}

func TestI9ATemplateThatFailsWithoutTheRealSecretIsHiddenAsAWhole(t *testing.T) {
	t.Parallel()
	wanted := withPatches(t, "v1.13", map[string]string{
		"defaults": withDataFile, "p/private.data": "ip: 10.1.2.234", "p/a.tmpl": `machine: {sysctls: {a: "{{ index (splitList "." .data.ip) 3 }}"}}`,
	}).read(t)
	showsNone(t, changesTo(t, withPatches(t, "v1.13", nil).read(t), wanted), "234")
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
		s := withPatches(t, "v1.13", map[string]string{"defaults": withDataFile, "p/private.data": "s: hunter2", "p/a.tmpl": template})
		if text := s.check(t).String(); regexp.MustCompile(`(?i)hunter2|aHVudGVy`).MatchString(text) {
			t.Errorf("%s: %s", template, text)
		}
	}
}

func TestI9AnUnknownKeyOfASecretPatchIsOnlyNamedIfTheRepositoryShowsIt(t *testing.T) {
	keys := needs.Sops(t)
	patch := map[string]string{"a.yaml": "machine:\n  registries: {config: {a.example: {auth: {username: me, password: abc,hunter2}}}}\n"}
	for _, way := range []string{"command", "ignored", "absolute", "sops"} {
		text := siteFrom(t, way, keys, patch).check(t).String()
		if !strings.Contains(text, "unknown keys: machine.registries.config.") || strings.Contains(text, "hunter2") != (way == "sops") {
			t.Errorf("%s: %s", way, text)
		}
	}
}

func TestAPathGetsOnlyTheInventorysOwnData(t *testing.T) {
	t.Parallel()
	files := map[string]string{"secret.yaml": "zone: b\nother: b\n", "a.yaml": sysctl("from", "a"), "b.yaml": sysctl("from", "b")}
	files["nodes/k8s/n1.yaml"] = "labels: {role: worker}\ndataFiles: [../../secret.yaml]\n"
	files["defaults"] = "data: {zone: a}\nconfigPatches: ['../../{{ .data.zone }}.yaml']\n"
	contains(t, string(generating(t, "v1.14.1", "v1.13", files).render(t).Data()), "from: a")
	files["defaults"] = "configPatches: ['../../{{ .data.other }}.yaml']\n"
	contains(t, generating(t, "v1.14.1", "v1.13", files).refused(t), "no value for other")
}

func TestDataFromSopsIsUsedWithTheKeyAndLeftOutOfACheckWithoutIt(t *testing.T) {
	keys := needs.Sops(t)
	encrypted := func(files map[string]string) site {
		files["defaults"], files["data.yaml"] = "configPatches: [../../p/]\ndataFiles: [../../data.yaml]\ndata: {n: 1}\n", "token: hunter2\n"
		s := withPatches(t, "v1.13", files)
		keys.Encrypt(t, filepath.Join(s.dir, "data.yaml"))
		return s
	}
	uses := func() map[string]string {
		return map[string]string{"p/a.tmpl": sysctl("a", "{{ .data.token | upper }}")}
	}
	wanted := encrypted(uses()).render(t)
	contains(t, string(wanted.Data()), "HUNTER2")
	showsNone(t, changesTo(t, withPatches(t, "v1.13", nil).render(t), wanted), "HUNTER2")

	t.Setenv("SOPS_AGE_KEY_FILE", needs.NewKeys(t).KeyFile)
	for name, tc := range map[string]struct {
		files     map[string]string
		unchecked int
		fails     bool
	}{
		"it is used":              {uses(), 2, false},
		"it has a default":        {map[string]string{"p/a.tmpl": "debug: {{ .data.token | default 7 }}"}, 2, false},
		"a typo":                  {map[string]string{"p/a.tmpl": sysctl("a", "{{ .data.tokn }}")}, 1, true},
		"another template is bad": {map[string]string{"p/a.tmpl": "machine: {install: {disk: /dev/disk{{ .data.n }}}}"}, 1, true},
	} {
		s := encrypted(tc.files)
		findings := (&machineconfig.Reviewer{WithoutSecrets: true}).Check(s.source, s.nodes(t))
		if having(findings, inventory.RuleConfigUnchecked, inventory.Warning, "data.yaml") != tc.unchecked || findings.HasErrors() != tc.fails {
			t.Errorf("%s: %s", name, findings)
		}
		contains(t, s.refused(t), "sops has no key")
	}
}

func TestATreeOfTopfWorksAsItIs(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"{{ .labels.role }}/", "{{ .labels.role }}/*.tpl", "{{ .Node.Role }}/"} {
		s := generating(t, "v1.14.1", "v1.13", map[string]string{
			"defaults":                   "configPatches: [../../t/all/, '../../t/" + role + "', '../../t/node/{{ .name }}/', ../../one.tpl, ../../carried.tpl]\ndata: {routes: [a]}\n",
			"nodes/k8s/n1.yaml":          "labels: {role: controlplane}\ndata: {routes: [b]}\n",
			"t/all/a.yaml.tpl":           sysctl("all", "{{ .ClusterName }} {{ .Data.routes }} {{ .Node.Data.routes }}"),
			"t/control-plane/a.yaml.tpl": sysctl("role", "{{ .Node.Role }}"),
			"t/node/n1/a.yaml.tpl":       sysctl("own", "{{ add 1 2 }}x"),
			"one.tpl":                    sysctl("one", "{{ .Node.Host }}"),
			"carried.tpl":                "machine: {files: [" + fileWith("/var/a", "{{ .Values.name }}") + "]}",
		})
		contains(t, string(s.render(t).Data()), "all: k8s [a] [b]", "role: control-plane", "own: 3x", "one: n1", "{{ .Values.name }}")
		if findings := s.check(t); findings.HasErrors() || having(findings, inventory.RuleConfigUnread, inventory.Warning, "") > 0 {
			t.Errorf("%s: %s", role, findings)
		}
	}
}

func TestATemplateThatReadsTheEnvironmentIsToldToUseDataFiles(t *testing.T) {
	t.Parallel()
	for _, function := range []string{"env", "expandenv"} {
		s := versionSite(t, "worker", "v1.13.9", "v1.36.3", "# none\n")
		node := filepath.Join(s.dir, "nodes/prod/node-01.yaml")
		text, err := os.ReadFile(node)
		if err != nil {
			t.Fatal(err)
		}
		write(t, node, strings.Replace(string(text), "../../p.yaml", "../../all/", 1))
		write(t, filepath.Join(s.dir, "all/key.yaml.tpl"), "machine:\n  env: {KEY: '{{ "+function+" \"TS_KEY\" }}'}\n")
		findings := s.check(t)
		if len(findings) != 1 {
			t.Fatalf("findings:\n%s", findings)
		}
		contains(t, findings[0].Hint, "dataFiles", "{{ .data.NAME }}")

		write(t, filepath.Join(s.dir, "nodes/prod/_defaults.yaml"), "dataFiles: [../../data.yaml]\n")
		write(t, filepath.Join(s.dir, "data.yaml"), "TS_KEY: planted\n")
		write(t, filepath.Join(s.dir, "all/key.yaml.tpl"), "machine:\n  env: {KEY: '{{ .data.TS_KEY }}'}\n")
		contains(t, string(s.render(t).Data()), "KEY: planted")
	}
}

// The finding hides a value of secret data, whereas that of the running config has it.
func TestAChangeMayKeepARiskWithSecretDataButNotReplaceIt(t *testing.T) {
	t.Parallel()

	s := withPatches(t, "v1.13", map[string]string{
		"defaults": withDataFile, ".gitignore": "/p/private.data\n", "p/private.data": "label: node-role.kubernetes.io/hunter2\n",
		"p/a.tmpl": `machine: {kubelet: {extraArgs: {node-labels: "{{ .data.label }}=a"}}}`,
	})
	running, err := machineconfig.Parse(s.render(t).Data())
	if err != nil {
		t.Fatal(err)
	}

	if found, err := s.source.CheckChange(s.one(t), running, nil); err != nil || len(found) > 0 {
		t.Errorf("the same label: error %v, findings:\n%s", err, found)
	}

	write(t, filepath.Join(s.dir, "p/private.data"), "label: node-role.kubernetes.io/hunter34\n")
	if found, err := s.source.CheckChange(s.one(t), running, nil); err != nil || found.Count(inventory.Error) != 1 {
		t.Errorf("another label: error %v, findings:\n%s", err, found)
	}
}
