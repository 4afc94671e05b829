package cli

import "testing"

// The demos themselves are tested with the emulator, in cmd/fleetsim. The program of this test has none beside it.
func TestADemoThatCannotStartSaysWhatToDo(t *testing.T) {
	t.Parallel()
	provision(t, "demo").says(t, exitUsage, "/fleetsim", "go install ./cmd/...")
	provision(t, "demo", "redy").says(t, exitUsage, `"redy"`, "ready")
	provision(t, "demo", "--config", "provision.yaml").says(t, exitUsage, "--config")
}
