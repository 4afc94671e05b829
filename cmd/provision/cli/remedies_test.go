package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAnEditorOpensThePathOfAFinding(t *testing.T) {
	t.Parallel()
	dir := completionInventory(t)
	writeFile(t, filepath.Join(dir, "k8s-prod/db-01.yaml"), "serail: S3\n")
	for _, line := range []string{"inventory validate", "inventory list", "plan k8s-prod"} {
		r := provision(t, append(strings.Fields(line), "--inventory", dir, "--state", t.TempDir())...)
		file, _, _ := strings.Cut(r.err+r.out, ":")
		if _, err := os.Stat(file); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	provision(t, "inventory", "validate", "--inventory", dir, "-o", "json").says(t, exitUsage, `"file": "k8s-prod/db-01.yaml"`)
}

func TestAnEndingDoesNotRepeatItsState(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	printEnding(&out, alike[ending]{names: []string{"n1"}, key: endingOf(store.Node{State: "Held", Cause: string(api.CauseHeld), Error: "fans"})})
	if n := strings.Count(out.String(), "held"); n != 1 {
		t.Errorf("it says held %d times: %s", n, out.String())
	}
}
