package daemon

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestI24APlanDuringARolloutOnlyAdvisesToWait(t *testing.T) {
	t.Parallel()
	found := withBusy([]finding.Finding{{Code: finding.CodeUnfinished}}, api.BusyWith(api.Busy{Run: "u1", Cluster: "demo"}))
	if len(found) != 1 || found[0].Code != finding.CodeBusy {
		t.Errorf("the findings are %+v", found)
	}
}
