package rollout_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestI24TheEtcdMemberOfASilentControlPlaneIsNotTakenForAStrayOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := fill(t, 3, fragmented)
		c.boxes["cp-3"].away = true
		c.alarms = nil
		plan, _ := c.command(defragRunner)
		f := findingOf(plan, finding.CodeEtcdMembers)
		if f.Blocks != finding.ScopeRun || !strings.Contains(f.Hint, advice.AskDiagnosis(plan.Cluster)) || strings.Contains(f.Hint, "remove-member") {
			t.Errorf("got %+v", f)
		}
	})
}
