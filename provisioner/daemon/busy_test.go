package daemon

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestI24APlanDuringARolloutOnlyAdvisesToWait(t *testing.T) {
	t.Parallel()
	found := withBusy([]rollout.Finding{{Code: rollout.CodeUnfinished}}, web.BusyWith(web.Busy{Run: "u1", Cluster: "demo"}))
	if len(found) != 1 || found[0].Code != rollout.CodeBusy {
		t.Errorf("the findings are %+v", found)
	}
}
