package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestAPermissionThatCannotBeMeantIsToldByItsLine(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "provision.yaml")
	for _, entry := range []string{"passwordEnv: [A]", "machineConfig: [configs]", "bmc.passwordEnv: A"} {
		clitest.WriteFile(t, file, "serve:\n  git:\n    url: https://git.example/nodes\n    allow:\n      "+entry+"\n")
		if _, err := settings.Load(file, settings.Overrides{}); err == nil || !strings.HasPrefix(err.Error(), file+":5:") {
			t.Errorf("%s: error %v", entry, err)
		}
	}
}
