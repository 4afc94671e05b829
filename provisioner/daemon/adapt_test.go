package daemon_test

import (
	"testing"

	"github.com/talos-provision/provision/internal/testutil/adapttest"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/host"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
)

func TestTheProductsHostNeedsNoFallback(t *testing.T) {
	t.Parallel()
	adapttest.CheckWhole[daemon.WholeHost](t, new(host.Host))
	adapttest.CheckWhole[daemon.WholeUpgrade](t, new(cluster.Upgrade))
}
