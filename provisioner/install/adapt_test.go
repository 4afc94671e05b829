package install

import (
	"testing"

	"github.com/talos-provision/provision/internal/testutil/adapttest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

var _ diskOriginReader = machineconfig.Source{}

func TestNeitherTheProductNorTheModelNeedsAFallback(t *testing.T) {
	t.Parallel()
	adapttest.CheckWhole[wholeAdmin](t, talos.Admin{})
	adapttest.CheckWhole[maintenanceCalls](t, talos.Prober{})
	adapttest.CheckWhole[wholeAdmin](t, worldAdmin{})
	adapttest.CheckWhole[maintenanceCalls](t, new(world))
}
