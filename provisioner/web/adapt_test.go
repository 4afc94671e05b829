package web_test

import (
	"testing"

	"github.com/talos-provision/provision/internal/testutil/adapttest"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestTheDaemonNeedsNoFallback(t *testing.T) {
	t.Parallel()
	adapttest.CheckWhole[web.WholeController](t, new(daemon.Daemon))
}
