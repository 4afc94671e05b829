package dashboard

import (
	"testing"

	"github.com/talos-provision/provision/internal/testutil/adapttest"
	"github.com/talos-provision/provision/provisioner/daemon"
)

func TestTheDaemonNeedsNoFallback(t *testing.T) {
	t.Parallel()
	adapttest.CheckWhole[controller](t, new(daemon.Daemon))
}

var _ resumer = (*daemon.Daemon)(nil)
