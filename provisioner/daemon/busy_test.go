package daemon

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestI24APlanDuringARolloutOnlyAdvisesToWait(t *testing.T) {
	t.Parallel()
	found := withBusy([]upgrade.Finding{{Code: upgrade.CodeUnfinished}}, web.BusyWith(web.Busy{Run: "u1", Cluster: "demo"}))
	if len(found) != 1 || found[0].Code != upgrade.CodeBusy {
		t.Errorf("the findings are %+v", found)
	}
}
