package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestAnEditorOpensThePathOfAFinding(t *testing.T) {
	t.Parallel()
	dir := completionInventory(t)
	clitest.WriteFile(t, filepath.Join(dir, "k8s-prod/db-01.yaml"), "serail: S3\n")
	for _, line := range []string{"inventory validate", "inventory list", "plan k8s-prod"} {
		r := provision(t, append(strings.Fields(line), "--inventory", dir, "--state", t.TempDir())...)
		file, _, _ := strings.Cut(r.err+r.out, ":")
		if _, err := os.Stat(file); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	provision(t, "inventory", "validate", "--inventory", dir, "-o", "json").says(t, session.ExitUsage, `"file": "k8s-prod/db-01.yaml"`)
}
