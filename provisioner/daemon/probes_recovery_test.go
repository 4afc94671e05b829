package daemon

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestAnIncompleteComparisonFromBeforeTheFirstSweepIsRepeated(t *testing.T) {
	t.Parallel()

	firstSweep := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	health := map[string]api.NodeHealth{"prod/node-01": {Status: lifecycle.Healthy}}

	for name, tt := range map[string]struct {
		comparison api.Comparison
		isDue      bool
	}{
		"incomplete and older": {api.Comparison{Time: firstSweep.Add(-time.Second), Unknown: []string{"node-01"}}, true},
		"incomplete and newer": {api.Comparison{Time: firstSweep.Add(time.Second), Unknown: []string{"node-01"}}, false},
		"complete and older":   {api.Comparison{Time: firstSweep.Add(-time.Second)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			pr := &prober{comparisons: newComparisonCache()}
			pr.queue = &rolloutQueue{comparisons: pr.comparisons}
			pr.comparisons.newest["prod"] = tt.comparison

			pr.compareRecovered(&sweep{health: health}, health, firstSweep)

			if isDue := pr.comparisons.changes["prod"] > 0; isDue != tt.isDue {
				t.Errorf("a comparison is due: %t, want %t", isDue, tt.isDue)
			}
		})
	}
}
