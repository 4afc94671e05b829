package cli

import (
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// The demos themselves are tested with the emulator, in cmd/fleetsim. The program of this test has none beside it.
func TestADemoThatCannotStartSaysWhatToDo(t *testing.T) {
	t.Parallel()
	provision(t, "demo").says(t, session.ExitUsage, "/fleetsim", "go install ./cmd/...")
	provision(t, "demo", "redy").says(t, session.ExitUsage, `"redy"`, "ready")
	provision(t, "demo", "--config", "provision.yaml").says(t, session.ExitUsage, "--config")
}
