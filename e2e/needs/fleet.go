package needs

import (
	"os"
	"testing"
)

// Fleet leaves the test to `make test`. Every helper that starts an emulated fleet calls it first.
// e2e/stress.sh finds the fleet tests by the message.
func Fleet(t testing.TB) {
	t.Helper()
	if NoFleets() {
		t.Skip("left to `make test`: the test starts a fleet")
	}
	NoCache() // a fleet runs in real time, so each run tries another order of events
}

// NoFleets tells whether this run leaves out the fleet tests, as `make check` does.
func NoFleets() bool { return os.Getenv("FLEETS") == "skip" }

// NoCache does what -count=1 does, but only for the package of the calling test, and only if the test
// gets this far. It is for a test whose child process reads files of the repository, which the test
// cache does not see. The cache does see the variables that a test reads, and the Makefile gives
// this one a new value for each run.
func NoCache() { _ = os.Getenv("TEST_RUN") }
