package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

// Every format contains the findings.
func TestValidateWritesReportsForForges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "a"), 0o755); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, "a/n1.yaml"), "serial: S1\nip: nonsense\n")
	for format, want := range map[string]string{
		"gitlab": `"severity": "blocker"`, "github": "::error file=", "sarif": `"level": "error"`, "json": `"severity": "error"`, "table": "errors: 2",
	} {
		r := provision(t, "inventory", "validate", "--inventory", dir, "-o", format)
		if r.status != session.ExitUsage || !strings.Contains(r.out, want) || !strings.Contains(r.out, "a/n1.yaml") || r.err != "" {
			t.Errorf("%s: status %d, %s%s", format, r.status, r.out, r.err)
		}
		if asJSON := format != "github" && format != "table"; asJSON != json.Valid([]byte(r.out)) {
			t.Errorf("%s: JSON is %t", format, !asJSON)
		}
	}
	r := provision(t, "inventory", "validate", "--inventory", dir, "-o", "markdown")
	r.says(t, session.ExitUsage, "-o markdown: must be table, json, yaml, sarif, github or gitlab")
	provision(t, "status", "-o", "markdown").says(t, session.ExitUsage, "table, json, yaml, wide or name")
}
