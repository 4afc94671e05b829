package machineconfig_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

func inlineManifest(text string) string {
	return fmt.Sprintf("cluster:\n  inlineManifests:\n  - name: a\n    contents: %q\n", text)
}

const soundManifest, brokenManifest = "kind: Namespace\n", "kind: Secret\ndata: hunter: 2\n"

func TestABrokenInlineManifestIsAWarningAtItsLine(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		version, node, patch string
		line                 int
	}{
		"invalid YAML": {"v1.13.9", "", inlineManifest(brokenManifest), 4},
		"a label":      {"v1.13.9", "", inlineManifest(soundManifest + "metadata: {labels: [hunter=2]}"), 4},
		"a document":   {"v1.14.1", "", configtest.Doc("KubeInlineManifestConfig", "name: a\nmanifest: |\n  hunter: 2"), 5},
		"a JSON patch": {"v1.11.6", "", "- op: add\n  path: /cluster/inlineManifests\n  value: [{name: a, contents: hunter}]", 3},
		"a sound one":  {"v1.13.9", "", inlineManifest(soundManifest), 0},
		"on a worker":  {"v1.13.9", "labels: {role: worker}\n", inlineManifest(brokenManifest), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := patchedSite(t, tc.version, tc.node, tc.patch)
			s.Render(t)
			found := ownFindings(t, s)
			if tc.line > 0 {
				wantOne(t, found, inventory.Warning, inventory.RuleConfigManifest, fmt.Sprintf("p.yaml:%d: ", tc.line))
			}
			if len(found) != min(tc.line, 1) || strings.Contains(found.String(), "hunter") {
				t.Errorf("the findings are:\n%s", found)
			}
		})
	}
}

func TestAChangeMayKeepAMistakeInAManifestButNotAddOne(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		runs, gets string
		refused    bool
	}{
		"a new one":      {soundManifest, brokenManifest, true},
		"another one":    {brokenManifest, "hunter", true},
		"a second one":   {brokenManifest, brokenManifest + "---\nhunter", true},
		"the same":       {brokenManifest, brokenManifest, false},
		"the same moved": {brokenManifest, soundManifest + "---\n" + brokenManifest, false},
		"a repair":       {brokenManifest, soundManifest, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := patchedSite(t, "v1.13.9", "", inlineManifest(tc.runs))
			running := s.Render(t)
			configtest.Write(t, s.Dir+"/p.yaml", inlineManifest(tc.gets))
			found, err := s.Source.CheckChange(s.One(t), running, nil)
			if err != nil || !tc.refused && len(found) > 0 {
				t.Errorf("%v:\n%s", err, found)
			}
			if tc.refused {
				wantOne(t, found, inventory.Error, inventory.RuleConfigManifest, "p.yaml:4: ")
			}
		})
	}
}
