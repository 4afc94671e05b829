package machineconfig_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

const layered = "configPatches: [../../c/all/, '../../c/{{ .labels.role }}/', '../../c/node/{{ .name }}/']\n"

// adopted returns a clone with the layout of `cluster adopt`.
func adopted(t testing.TB, more map[string]string) configtest.Site {
	t.Helper()
	files := map[string]string{"defaults": layered, "c/all/20-settings.yaml": configtest.Sysctl("all", "1")}
	for name, text := range more {
		files[name] = text
	}
	return configtest.Generating(t, "v1.13.9", "v1.13", files)
}

func TestI20AMissingInputGivesNoConfig(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files map[string]string
		named string
	}{
		"of all nodes":          {map[string]string{"c/.gitignore": "/secrets.yaml\n/all/40-secrets.yaml\n"}, "all/40-secrets.yaml"},
		"with its whole folder": {map[string]string{"c/.gitignore": "/node/n1/40-secrets.yaml\r\n"}, "n1/40-secrets.yaml"},
		"ignored from the root": {map[string]string{".gitignore": `c/controlplane/my\ login.yaml`}, "my login.yaml"},
		"ignored in its folder": {map[string]string{"c/all/.gitignore": "login.yaml\n"}, "login.yaml"},
		"of a pattern":          {map[string]string{"defaults": "configPatches: [../../c/all/*.yaml]\n", "c/.gitignore": "/all/40-secrets.yaml\n"}, "all/40-secrets.yaml"},
		"named by itself":       {map[string]string{"defaults": "configPatches: [../../c/login.yaml]\n", "c/.gitignore": "/login.yaml\n"}, "c/login.yaml"},
		"truncated":             {map[string]string{"c/.gitignore": "/all/40-secrets.yaml\n", "c/all/40-secrets.yaml": ""}, "all/40-secrets.yaml"},
		"a truncated data file": {map[string]string{
			"defaults": layered + "dataFiles: [../../c/data.yaml]\n", ".gitignore": "data.yaml\n", "c/data.yaml": "\ufeff\r\n",
			"c/all/logins.yaml.tmpl": "{{ range .data.logins | default dict }}{{ end }}",
		}, "c/data.yaml"},
		"a command that is mute": {map[string]string{"defaults": "configPatches: ['exec:echo']\n"}, "the output of echo"},
	} {
		t.Run(name, func(t *testing.T) {
			s := adopted(t, c.files)
			configtest.Contains(t, s.Refused(t), c.named)
			if config, _, err := s.Source.Read(s.One(t)); err == nil || config.Data() != nil {
				t.Error("Read returns a config")
			}
			if found := s.Check(t); configtest.Having(found, inventory.RuleConfigMissing, inventory.Error, c.named) != 1 {
				t.Errorf("a run finds %s", found)
			}
			for _, r := range []*machineconfig.Reviewer{{WithoutSecrets: true}, {InstallsOnly: true}} {
				if found := r.Check(s.Source, s.Nodes(t)); found.HasErrors() || configtest.Having(found, inventory.RuleConfigUnchecked, inventory.Warning, c.named) != 1 {
					t.Errorf("a check that sends nothing finds %s", found)
				}
			}
		})
	}
}

func TestLinesOfGitignoreThatPromiseNoPatchAreHarmless(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]map[string]string{
		"wildcards and comments": {"c/.gitignore": "*.dec.yaml\n/all/*.local.yaml\n#/all/a.yaml\n/all/notes.txt\n/all/.b.yaml\nc.yaml\n"},
		"of other nodes":         {"c/.gitignore": "/worker/40-secrets.yaml\n/node/n10/40-secrets.yaml\n"},
		"taken back":             {"c/.gitignore": "!/all/40-secrets.yaml\n"},
		"encrypted since":        {"c/.gitignore": "/all/40-secrets.yaml\n", "c/all/40-secrets.sops.yaml": configtest.Sysctl("secret", "1")},
		"emptied on purpose":     {"c/.gitignore": "/all/40-secrets.yaml\n", "c/all/40-secrets.yaml": "# none\n"},
		"committed without data": {"defaults": layered + "dataFiles: [../../c/data.yaml]\n", "c/data.yaml": ""},
		"a command without any":  {"defaults": "configPatches: ['exec:echo \"# none\"']\n"},
	} {
		if found := adopted(t, files).Check(t); found.HasErrors() {
			t.Errorf("%s: %s", name, found)
		}
	}
}

func TestI20ACopyOnTheHostReplacesOneIgnoredPatch(t *testing.T) {
	t.Parallel()
	host := filepath.Join(t.TempDir(), "40-secrets.yaml")
	configtest.Write(t, host, configtest.Sysctl("secret", "1"))
	s := adopted(t, map[string]string{"defaults": layered + "extraConfigPatches: [" + host + "]\n", "c/.gitignore": "/all/40-secrets.yaml\n"})
	configtest.Contains(t, string(s.Render(t).Data()), `secret: "1"`)
	configtest.Write(t, filepath.Join(s.Dir, "c/.gitignore"), "/all/40-secrets.yaml\n/controlplane/40-secrets.yaml\n")
	configtest.Contains(t, s.Refused(t), "controlplane/40-secrets.yaml")
}

func TestI20AnEmptyFileOfTheHostGivesNoConfig(t *testing.T) {
	t.Parallel()
	host := filepath.Join(t.TempDir(), "host.yaml")
	configtest.Write(t, host, "")
	for _, field := range []string{"extraConfigPatches", "dataFiles"} {
		configtest.Contains(t, adopted(t, map[string]string{"defaults": layered + field + ": [" + host + "]\n"}).Refused(t), host+" is empty")
	}
}

func TestAPatchMayBeginOnTheLineOfItsSeparator(t *testing.T) {
	t.Parallel()
	s := adopted(t, map[string]string{"c/all/flow.yaml": "--- {machine: {sysctls: {flow: '1'}}}\n"})
	configtest.Contains(t, string(s.Render(t).Data()), `flow: "1"`)
}

func TestI20AReviewerNoticesThatAnIgnoredPatchGoesAndThatItsLineDoes(t *testing.T) {
	t.Parallel()
	s := adopted(t, map[string]string{"c/.gitignore": "/all/40-secrets.yaml\n", "c/all/40-secrets.yaml": configtest.Sysctl("secret", "1")})
	var r machineconfig.Reviewer
	for _, step := range []struct {
		remove  string
		refused bool
	}{{"nothing", false}, {"c/all/40-secrets.yaml", true}, {"c/.gitignore", false}} {
		if err := os.RemoveAll(filepath.Join(s.Dir, step.remove)); err != nil {
			t.Fatal(err)
		}
		if found := r.Check(s.Source, s.Nodes(t)); found.HasErrors() != step.refused {
			t.Errorf("without %s: %s", step.remove, found)
		}
	}
}

func TestI9WhatGitIgnoresIsProtected(t *testing.T) {
	t.Parallel()
	running := adopted(t, nil).Render(t)
	for lines, hidden := range map[string]bool{"": false, "/c/all/login.yaml": true, "log*.yaml": true, "all/": true, "*.yaml\n!login.yaml": false, "*": false} {
		s := adopted(t, map[string]string{".gitignore": lines, "c/all/login.yaml": configtest.InKind("RegistryAuthConfig", "name: hunter.example\nusername: a\npassword: b\n")})
		drift, err := compare.Configs(running, s.Render(t))
		if keys := strings.Join(compare.Describe(drift.Keys), " "); err != nil || strings.Contains(keys, "hunter") == hidden {
			t.Errorf("with the lines %q the keys are %s (%v)", lines, keys, err)
		}
	}
}
