package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestAWrongPasswordIsReportedOnceWithItsFile(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"plan", "bmc info", "discover"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 3})
			file := filepath.Join(filepath.Dir(f.ConfigFile()), "bmc-password")
			writeFile(t, file, "canary-secret")
			var r result
			if command == "discover" {
				r = discover(t, f)
			} else {
				r = provision(t, append(strings.Fields(command), "--config", f.ConfigFile(), "--cluster", "demo")...)
			}
			if told := r.out + r.err; r.status != exitFailed || strings.Count(told, file) != 1 || strings.Contains(told, "canary-secret") {
				t.Errorf("status %d, want %s once and no password:\n%s", r.status, file, told)
			}
		})
	}
}
