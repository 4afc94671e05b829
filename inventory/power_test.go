package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func loadWithPDU(t *testing.T, files map[string]string) (*Tree, Findings) {
	t.Helper()
	dir := t.TempDir()
	files["_defaults.yaml"] = "labels: {rack: a}\npower: {driver: apc, parameters: {pdu: pdu.example}}\n"
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tree, findings, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return tree, findings
}

func TestPowerParametersAreMergedKeyByKey(t *testing.T) {
	t.Parallel()
	tree, findings := loadWithPDU(t, map[string]string{
		"c/a.yaml": "labels: {role: worker}\npower: {parameters: {outlet: 1}}",
		"c/b.yaml": "power: {parameters: {outlet: 2, pdu: null}}",
		"c/c.yaml": "power: null",
	})
	want := []Power{{"apc", map[string]string{"pdu": "pdu.example", "outlet": "1"}}, {"apc", map[string]string{"outlet": "2"}}, {}}
	if diff := cmp.Diff(want, []Power{tree.Nodes[0].Power, tree.Nodes[1].Power, tree.Nodes[2].Power}); diff != "" || len(findings) > 0 {
		t.Error(diff, findings)
	}
	if diff := cmp.Diff(map[string]string{"rack": "a", "role": "worker"}, tree.Nodes[0].Labels); diff != "" {
		t.Error(diff)
	}
}

func TestAnOutletBelongsToOneNodeWithoutABMC(t *testing.T) {
	t.Parallel()
	both := []string{"duplicate-outlet c/a.yaml:2 power", "duplicate-outlet d/b.yaml:1 power"}
	for other, want := range map[string][]string{
		"power: {parameters: {outlet: 4}}":                                     nil,
		"power: {parameters: {outlet: 3, pdu: other.example}}":                 nil,
		"power: {parameters: {outlet: 03}}":                                    both,
		"power: {parameters: {outlet: 3, pdu: PDU.example.}}":                  both,
		"power: {parameters: {outlet: 4, password: a}}":                        {string(RuleClearPassword) + " d/b.yaml:1 power.parameters.password"},
		"bmc: {address: 10.9.0.1, passwordEnv: P}\npower: {driver: something}": {"invalid-power d/b.yaml:2 power.driver"},
	} {
		_, findings := loadWithPDU(t, map[string]string{"c/a.yaml": "power:\n  parameters: {outlet: 3}", "d/b.yaml": other})
		var got []string
		for _, f := range findings {
			got = append(got, fmt.Sprintf("%s %s:%d %s", f.Rule, f.File, f.Line, f.Field))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", other, diff)
		}
	}
}
