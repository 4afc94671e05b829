package statuscmd

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func TestI14ADaemonsProbesOnlyPassForAClusterThatIsKnownToBeInSync(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		sync            api.NodeSync
		unmanaged       []api.UnmanagedMember
		passes, drifted bool
	}{
		"in sync":                 {sync: api.NodeSync{Status: api.Synced}, passes: true},
		"not compared":            {sync: api.NodeSync{Status: api.SyncUnknown}},
		"out of sync":             {sync: api.NodeSync{Status: api.OutOfSync}, drifted: true},
		"a member without a file": {sync: api.NodeSync{Status: api.Synced}, unmanaged: make([]api.UnmanagedMember, 1), drifted: true},
	} {
		node := api.NodeStatus{Node: "n1", Health: api.NodeHealth{Status: lifecycle.Healthy}, Sync: tc.sync}
		report := reportProbes("prod", api.ClusterHealth{Status: api.ClusterHealthy}, []api.NodeStatus{node}, tc.unmanaged)
		if report.Healthy != tc.passes || report.Drifted != tc.drifted {
			t.Errorf("%s: got %+v", name, report)
		}
	}
}

func TestI14ANodeThatFellSilentSinceItsProbeIsNotCalledHealthy(t *testing.T) {
	t.Parallel()
	report := health.Report{Status: verdict.Healthy, Healthy: true, Nodes: []health.Node{{Node: "n1", Ready: true}, {Node: "n2", Ready: true}}}
	markSilentNodes(&report, api.Comparison{Running: []api.RunningNode{{Node: "n1"}}, Unknown: []string{"n2"}})
	if silent := ailing(report.Nodes); report.Healthy || report.Status != verdict.Unknown || len(silent) != 1 || silent[0].Node != "n2" {
		t.Errorf("got %+v", report)
	}
}
