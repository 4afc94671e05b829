package cli

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestI14ADaemonsProbesOnlyPassForAClusterThatIsKnownToBeInSync(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		sync            web.NodeSync
		unmanaged       []web.UnmanagedMember
		passes, drifted bool
	}{
		"in sync":                 {sync: web.NodeSync{Status: web.Synced}, passes: true},
		"not compared":            {sync: web.NodeSync{Status: web.SyncUnknown}},
		"out of sync":             {sync: web.NodeSync{Status: web.OutOfSync}, drifted: true},
		"a member without a file": {sync: web.NodeSync{Status: web.Synced}, unmanaged: make([]web.UnmanagedMember, 1), drifted: true},
	} {
		node := web.NodeStatus{Node: "n1", Health: web.NodeHealth{Status: lifecycle.Healthy}, Sync: tc.sync}
		report := reportProbes("prod", web.ClusterHealth{Status: web.ClusterHealthy}, []web.NodeStatus{node}, tc.unmanaged)
		if report.Healthy != tc.passes || report.Drifted != tc.drifted {
			t.Errorf("%s: got %+v", name, report)
		}
	}
}

func TestI14ANodeThatFellSilentSinceItsProbeIsNotCalledHealthy(t *testing.T) {
	t.Parallel()
	report := health.Report{Status: health.Healthy, Healthy: true, Nodes: []health.Node{{Node: "n1", Ready: true}, {Node: "n2", Ready: true}}}
	markSilentNodes(&report, web.Comparison{Running: []web.RunningNode{{Node: "n1"}}, Unknown: []string{"n2"}})
	if silent := ailing(report.Nodes); report.Healthy || report.Status != health.Unknown || len(silent) != 1 || silent[0].Node != "n2" {
		t.Errorf("got %+v", report)
	}
}
