// Package cluster_test installs and manages clusters of real Talos, in the lab of e2e/internal/taloslab.
// `make e2e-lab` runs the one short test, and `make e2e-cluster` all of them.
package cluster_test

import (
	"os"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// commandTime limits a command that changes a whole cluster, on a busy host.
const commandTime = 20 * time.Minute

// slow leaves a test to `make e2e-cluster`.
func slow(t *testing.T) {
	t.Helper()
	if os.Getenv("CLUSTER") != "all" {
		t.Skip("left to `make e2e-cluster`: the test runs real Talos for several minutes")
	}
}

// enter types a line as a user who confirms every plan. A dumb terminal gets a line for each event
// in place of the live board.
func enter(l *taloslab.Lab, line string) {
	l.Type("export TERM=dumb; "+line, commandTime, lab.NewUser(taloslab.BMCPassword))
}
