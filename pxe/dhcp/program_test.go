package dhcp

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// program finds an independent program in the PATH, where Debian keeps programs for the
// administrator, or where e2e/deps.sh unpacks it. If it is missing, the test is skipped. With
// E2E=required, which `make e2e` sets, the test fails instead, because a silent skip would look
// like a pass.
func program(t *testing.T, name string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = "/nowhere"
	}
	return needs.Program(t, name, filepath.Join(cache, "talos-provision", name, "usr/sbin"))
}
