package compare_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
)

const clusterDefaults = "nodes/k8s/_defaults.yaml"

func TestI9AProposalLearnsNothingAboutSecretData(t *testing.T) {
	t.Parallel()
	const trusted = "machine: {nodeLabels: {'{{ .data.token }}': '{{ .data.zone }}'}}"
	for name, tc := range map[string]struct{ file, text, want string }{
		"nothing changes":       {"README", "", ""},
		"a plain patch":         {"p/b.yaml", configtest.Sysctl("vm.a", "1"), "machine.sysctls changed"},
		"plain data":            {"nodes/k8s/n1.yaml", "labels: {role: controlplane}\ndata: {zone: b}", "machine.nodeLabels changed"},
		"into a key":            {"p/b.tmpl", "machine: {sysctls: {'{{ .data.token }}': a}}", "template"},
		"into a document name":  {"p/a.tmpl", "apiVersion: v1alpha1\nkind: ExtensionServiceConfig\nname: '{{ .data.token }}'", "template"},
		"into an error":         {"p/b.tmpl", "{{ fail .data.token }}", "template"},
		"into a foreign error":  {"p/b.tmpl", "machine: {'{{ .data.token }}': a}", "template"},
		"into whether it fails": {"p/b.tmpl", `{{ if hasPrefix "planted" .data.token }}{{ fail "" }}{{ end }}`, "template"},
		"an invalid patch":      {"p/b.yaml", "machine: {unknown: a}", "cannot be rendered"},
	} {
		answers := make([]string, 0, 2)
		for _, token := range []string{"planted-token", "another-token"} {
			data := filepath.Join(t.TempDir(), "data.yaml")
			configtest.Write(t, data, "token: "+token+"\n")
			s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{
				"defaults": "configPatches: [../../p/]\ndata: {zone: a}\ndataFiles: [" + data + "]\n", "p/a.tmpl": trusted,
			})
			answers = append(answers, s.Answer(t, s.Branch(t, map[string]string{tc.file: tc.text})))
		}
		if answers[0] != answers[1] || !strings.Contains(answers[0], tc.want) || tc.want == "" && answers[0] != "" {
			t.Errorf("%s: two secrets give the answers %q, want %q for both", name, answers, tc.want)
		}
	}
}

func TestAProposalRunsNoCommandAndReadsNoOtherFileOfTheHost(t *testing.T) {
	t.Parallel()
	host := t.TempDir()
	mark, known, other := filepath.Join(host, "ran"), filepath.Join(host, "known.yaml"), filepath.Join(host, "other.yaml")
	configtest.Write(t, known, configtest.Sysctl("vm.a", "1"))
	configtest.Write(t, other, configtest.Sysctl("vm.b", "1"))
	s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{"defaults": "configPatches: [" + known + "]\n", "a.tmpl": configtest.Sysctl("vm.c", "{{ .name }}")})
	for keys, want := range map[string]string{
		"configPatches: [" + known + ", ../../a.tmpl]":               "machine.sysctls changed",
		"configPatches: ['exec:touch " + mark + "']":                 "command",
		"secretsBundle: 'exec:touch " + mark + "'":                   "command",
		"configPatches: [" + other + "]":                             "outside",
		"configPatches: [" + host + "/missing.yaml]":                 "outside",
		"configPatches: [" + host + "/]":                             "outside",
		"configPatches: [" + strings.Repeat("../", 30) + known + "]": "outside",
		"configPatches: ['{{ \"" + other + "\" }}']":                 "outside",
		"dataFiles: [" + known + "]":                                 "outside",
		"secretsBundle: " + s.Dir + "/secrets.yaml":                  "outside",
	} {
		if got := s.Answer(t, s.Branch(t, map[string]string{clusterDefaults: keys + "\n"})); !strings.Contains(got, want) || strings.Contains(got, host) {
			t.Errorf("%s: the answer is %q, want %q", keys, got, want)
		}
	}
	if _, err := os.Stat(mark); err == nil {
		t.Error("a command has run")
	}
}

func TestI9AProposalDecryptsOnlyWhatIsInUse(t *testing.T) {
	keys := needs.Sops(t)
	var asked atomic.Int64
	vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer vault.Close()
	t.Setenv("VAULT_TOKEN", "of-this-test")
	s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{
		"defaults": "configPatches: [../../p/]\n", "p/secret.yaml": configtest.Sysctl("vm.a", "planted"), "unused.yaml": configtest.Sysctl("vm.b", "planted"),
	})
	keys.Encrypt(t, filepath.Join(s.Dir, "secrets.yaml"), filepath.Join(s.Dir, "p/secret.yaml"), filepath.Join(s.Dir, "unused.yaml"))
	encrypted, err := os.ReadFile(filepath.Join(s.Dir, "p/secret.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	values, _, _ := strings.Cut(string(encrypted), "sops:")
	_, rest, _ := strings.Cut(string(encrypted), "    lastmodified:")
	foreign := fmt.Sprintf("%ssops:\n    hc_vault: [{vault_address: %q, engine_path: sops, key_name: a, created_at: '2020-01-01T00:00:00Z', enc: 'vault:v1:a'}]\n    lastmodified:%s", values, vault.URL, rest)
	for name, tc := range map[string]struct{ file, text, want string }{
		"a plain patch":       {"p/b.yaml", "machine: {env: {A: b}}", "machine.env changed"},
		"a copy":              {"p/copy.yaml", string(encrypted), "encrypted"},
		"a copy as template":  {"p/copy.tmpl", string(encrypted), "encrypted"},
		"a patch as data":     {clusterDefaults, "dataFiles: [../../p/secret.yaml]", "encrypted"},
		"the bundle as data":  {clusterDefaults, "dataFiles: [../../secrets.yaml]", "encrypted"},
		"a file nothing uses": {clusterDefaults, "configPatches: [../../unused.yaml]", "encrypted"},
		"another key server":  {"p/secret.yaml", foreign, "encrypted"},
	} {
		if got := s.Answer(t, s.Branch(t, map[string]string{tc.file: tc.text})); !strings.Contains(got, tc.want) || strings.Contains(got, "planted") {
			t.Errorf("%s: the answer is %q, want %q", name, got, tc.want)
		}
	}
	if asked.Load() > 0 {
		t.Error("the key server of a proposal was contacted")
	}
	trusted := s.Branch(t, map[string]string{"p/secret.yaml": foreign})
	if _, _, _ = trusted.Source.Read(trusted.One(t)); asked.Load() == 0 {
		t.Error("sops does not contact the key server for a trusted inventory either, so this test proves nothing")
	}
}
