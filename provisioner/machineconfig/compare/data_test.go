package compare_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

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
		return configtest.WithPatches(t, "v1.13", map[string]string{"defaults": configtest.WithDataFile + "data: {plain: " + plain + "}\n", "p/private.data": secrets, "p/a.tmpl": template}).Read(t)
	}
	empty, old, wanted := configtest.WithPatches(t, "v1.13", nil).Read(t), read("ann", "{word: zebrafish, pin: 47110, flag: true}"), read("bob", "{word: zebrafish, pin: 81500, flag: false}")
	added, changed := textOfChanges(changesTo(t, empty, wanted)), textOfChanges(changesTo(t, old, wanted))
	configtest.Contains(t, added, "BOB", "user=bob")
	configtest.Contains(t, changed, "-plain: ANN", "+plain: BOB", "machine.sysctls.divided changed [p/a.tmpl]", "machine.sysctls.flag")
	for _, secret := range []string{"emVicmFmaXNo", "zeb", "ZEBRA", "Zebra", "z3bra", "4711", "8150", "true", "false"} {
		if strings.Contains(added+changed, secret) {
			t.Errorf("%s is shown:\n%s%s", secret, added, changed)
		}
	}
}

func TestI9ATemplateThatFailsWithoutTheRealSecretIsHiddenAsAWhole(t *testing.T) {
	t.Parallel()
	wanted := configtest.WithPatches(t, "v1.13", map[string]string{
		"defaults": configtest.WithDataFile, "p/private.data": "ip: 10.1.2.234", "p/a.tmpl": `machine: {sysctls: {a: "{{ index (splitList "." .data.ip) 3 }}"}}`,
	}).Read(t)
	showsNone(t, changesTo(t, configtest.WithPatches(t, "v1.13", nil).Read(t), wanted), "234")
}

func TestDataFromSopsIsUsedWithTheKeyAndLeftOutOfACheckWithoutIt(t *testing.T) {
	keys := needs.Sops(t)
	encrypted := func(files map[string]string) configtest.Site {
		files["defaults"], files["data.yaml"] = "configPatches: [../../p/]\ndataFiles: [../../data.yaml]\ndata: {n: 1}\n", "token: hunter2\n"
		s := configtest.WithPatches(t, "v1.13", files)
		keys.Encrypt(t, filepath.Join(s.Dir, "data.yaml"))
		return s
	}
	uses := func() map[string]string {
		return map[string]string{"p/a.tmpl": configtest.Sysctl("a", "{{ .data.token | upper }}")}
	}
	wanted := encrypted(uses()).Render(t)
	configtest.Contains(t, string(wanted.Data()), "HUNTER2")
	showsNone(t, changesTo(t, configtest.WithPatches(t, "v1.13", nil).Render(t), wanted), "HUNTER2")

	t.Setenv("SOPS_AGE_KEY_FILE", needs.NewKeys(t).KeyFile)
	for name, tc := range map[string]struct {
		files     map[string]string
		unchecked int
		fails     bool
	}{
		"it is used":              {uses(), 2, false},
		"it has a default":        {map[string]string{"p/a.tmpl": "debug: {{ .data.token | default 7 }}"}, 2, false},
		"a typo":                  {map[string]string{"p/a.tmpl": configtest.Sysctl("a", "{{ .data.tokn }}")}, 1, true},
		"another template is bad": {map[string]string{"p/a.tmpl": "machine: {install: {disk: /dev/disk{{ .data.n }}}}"}, 1, true},
	} {
		s := encrypted(tc.files)
		findings := (&machineconfig.Reviewer{WithoutSecrets: true}).Check(s.Source, s.Nodes(t))
		if configtest.Having(findings, inventory.RuleConfigUnchecked, inventory.Warning, "data.yaml") != tc.unchecked || findings.HasErrors() != tc.fails {
			t.Errorf("%s: %s", name, findings)
		}
		configtest.Contains(t, s.Refused(t), "sops has no key")
	}
}
