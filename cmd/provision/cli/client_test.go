package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

func TestAnEmptyListSaysThatNoInventoryWasFound(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, command := range []string{"status", "history", "hold"} {
		for nodes, want := range map[string]int{filepath.Join(dir, "absent"): 1, t.TempDir(): 0} {
			r := provision(t, command, "--config", os.DevNull, "--inventory", nodes, "--state", filepath.Join(dir, "state"))
			if r.status != session.ExitDone || strings.Count(r.err, nodes) != want {
				t.Errorf("%s: status %d, want %s named %d times in %q", command, r.status, nodes, want, r.err)
			}
		}
	}
}
