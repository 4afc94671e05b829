package migrate_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestTopfTemplatesStayTemplates(t *testing.T) {
	t.Parallel()
	const hostname = "apiVersion: v1alpha1\nkind: HostnameConfig\nauto: 'off'\nhostname: {{ .Node.Host }}\n"
	s := newSite(t, "v1.13", files{
		"c/all/hostname.yaml.tpl": hostname,
		"c/all/labels.yaml.tpl":   "machine:\n  nodeLabels:\n    talos: \"{{ .TalosVersion }}\"\n{{- if not .Data.small }}\n    size: large\n{{- end }}\n",
	})
	plan := s.migrate()
	after := s.files()
	for _, want := range []string{"KubeNodeConfig", "{{ .TalosVersion }}", "size: large"} {
		if text := after["c/all/labels.yaml.tpl"]; !strings.Contains(text, want) {
			t.Errorf("%s is missing in:\n%s", want, text)
		}
	}
	for _, f := range plan.Files {
		if strings.HasSuffix(f.Path, ".tpl") && !strings.Contains(f.Diff, "-    talos: \"{{ .TalosVersion }}\"") {
			t.Errorf("the diff is not that of the stored file:\n%s", f.Diff)
		}
	}
}

const secretForBothRoles = "machine: {sysctls: {vm.swappiness: '1'}}\ncluster: {scheduler: {env: {TOKEN: marked-secret}}}\n"

func TestI25DocumentsDoNotMoveToAFileWithMoreReaders(t *testing.T) {
	keys, other := needs.Sops(t), needs.NewKeys(t)
	t.Setenv("SOPS_AGE_KEY", string(must(os.ReadFile(other.KeyFile))))
	for rule, want := range map[string]string{"age: %[1]s": other.Recipient, "key_groups: [{age: [%[1]s]}, {age: [%[2]s]}]": "key groups"} {
		s := newSite(t, "v1.13", files{
			"c/all/s.yaml": secretForBothRoles,
			".sops.yaml":   fmt.Sprintf("creation_rules:\n- {path_regex: all/, "+rule+"}\n- {age: '%[1]s,%[2]s'}\n", keys.Recipient, other.Recipient),
		})
		keys.Encrypt(t, s.path("c/all/s.yaml"))
		if refusal := s.refusal(); !strings.Contains(refusal, want) {
			t.Error(refusal)
		}
	}
}

func TestI25DocumentsDoNotMoveOutOfTheirGitFilter(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/s.yaml": secretForBothRoles, ".gitattributes": "s.yaml filter=team\nc/all/s.yaml filter=crypt\n", ".git/HEAD": "ref: refs/heads/main\n"})
	clitest.RunGit(t, s.dir, "init")
	clitest.RunGit(t, s.dir, "config", "filter.crypt.clean", "tr a-z n-za-m")
	clitest.RunGit(t, s.dir, "config", "filter.team.clean", "tr a-z b-za")
	if refusal := s.refusal(); !strings.Contains(refusal, "c/controlplane/s.yaml") {
		t.Error(refusal)
	}
}

func TestAPatchWhoseGitFilterHidesNothingStaysInGit(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/s.yaml": secretForBothRoles, ".gitattributes": "s.yaml filter=tidy\n", ".git/HEAD": "ref: refs/heads/main\n"})
	clitest.RunGit(t, s.dir, "init")
	clitest.RunGit(t, s.dir, "config", "filter.tidy.clean", "cat")
	clitest.RunGit(t, s.dir, "add", "c/all/s.yaml")
	for _, f := range s.migrate().Files {
		if f.Protection != "" {
			t.Errorf("%s has the protection %s", f.Path, f.Protection)
		}
	}
}
