package inventory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestManyFindingsOfAFileAreCounted(t *testing.T) {
	t.Parallel()
	const allowed = 100
	wrong := func(lines int) string {
		var b strings.Builder
		for i := range lines {
			fmt.Fprintf(&b, "wrong%d: x\n", i)
		}
		return b.String()
	}
	var labels strings.Builder
	for i := range allowed + 5 {
		fmt.Fprintf(&labels, "  a %d: x\n", i)
	}
	_, findings := load(t, tree(t, map[string]string{
		"c/n1.yaml": wrong(1000), "c/n2.yaml": wrong(allowed), "c/n3.yaml": "labels:\n" + labels.String(), "c/n4.yaml": "wrong: x\n",
	}))
	of := map[string]inventory.Findings{}
	for _, f := range findings {
		of[f.File] = append(of[f.File], f)
	}
	for file, want := range map[string]struct {
		count int
		last  string
	}{
		"c/n1.yaml": {allowed + 1, "c/n1.yaml:101: error: 900 more"},
		"c/n2.yaml": {allowed, "c/n2.yaml:100:1: error: unknown key wrong99"},
		"c/n3.yaml": {allowed + 1, "c/n3.yaml:102: warning: 5 more"},
		"c/n4.yaml": {1, "c/n4.yaml:1:1: error: unknown key wrong"},
	} {
		if got := of[file]; len(got) != want.count || !strings.HasPrefix(got[len(got)-1].String(), want.last) {
			t.Errorf("%s has %d findings, want %d; the last is %q, want %q", file, len(got), want.count, got[len(got)-1], want.last)
		}
	}
}

func TestAFileWithTooManyKeysIsRefusedAsAWhole(t *testing.T) {
	t.Parallel()

	var data strings.Builder
	for i := range 70_000 {
		fmt.Fprintf(&data, "k%d: x\n", i)
	}

	_, findings := load(t, tree(t, map[string]string{"c/n1.yaml": data.String()}))

	if len(findings) != 1 || findings[0].Severity != inventory.Error || findings[0].Rule == inventory.RuleUnknownKey {
		t.Errorf("want one error about the limit, got %d findings: %.300s", len(findings), fmt.Sprint(findings))
	}
}
