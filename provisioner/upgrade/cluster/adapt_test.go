package cluster

import (
	"testing"

	"github.com/talos-provision/provision/internal/jobs/rolloutapi"
	"github.com/talos-provision/provision/internal/testutil/adapttest"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/upgrade/components"
)

var (
	_ rolloutapi.OrderLog       = runStore{}
	_ components.ManifestSyncer = (*kubernetes.Cluster)(nil)
)

func TestTheProductsClientsNeedNoFallback(t *testing.T) {
	t.Parallel()
	adapttest.CheckWhole[rolloutapi.Talos](t, talosNodes{})
	adapttest.CheckWhole[rolloutapi.Kubernetes](t, kubernetes.Upgrader{})
}
