package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Every format contains the findings.
func TestValidateWritesReportsForForges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "a"), 0o755); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "a/n1.yaml"), "serial: S1\nip: nonsense\n")
	for format, want := range map[string]string{
		"gitlab": `"severity": "blocker"`, "github": "::error file=", "sarif": `"level": "error"`, "json": `"severity": "error"`, "table": "errors: 2",
	} {
		r := provision(t, "inventory", "validate", "--inventory", dir, "-o", format)
		if r.status != exitUsage || !strings.Contains(r.out, want) || !strings.Contains(r.out, "a/n1.yaml") || r.err != "" {
			t.Errorf("%s: status %d, %s%s", format, r.status, r.out, r.err)
		}
		if asJSON := format != "github" && format != "table"; asJSON != json.Valid([]byte(r.out)) {
			t.Errorf("%s: JSON is %t", format, !asJSON)
		}
	}
	r := provision(t, "inventory", "validate", "--inventory", dir, "-o", "markdown")
	r.says(t, exitUsage, "-o markdown: must be table, json, yaml, sarif, github or gitlab")
	provision(t, "status", "-o", "markdown").says(t, exitUsage, "table, json, yaml, wide or name")
}
