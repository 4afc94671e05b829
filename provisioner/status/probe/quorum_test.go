package probe

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestTheQuorumAndTheHintsFollowTheStateOfEtcd(t *testing.T) {
	withSite(t, 4, func(s *site) {
		expect := func(when string, quorum api.Quorum, restoring ...string) {
			s.t.Helper()
			s.sweeps(1)

			var got []string
			for _, n := range s.nodes {
				if h := s.health[n.ID()]; h.Restoring && h.Hint == RestoreHint("prod") {
					got = append(got, n.Name)
				}
			}

			if s.clusters[0].Quorum != quorum || !slices.Equal(got, restoring) {
				s.t.Errorf("%s, the quorum is %q, and %v wait for a restore", when, s.clusters[0].Quorum, got)
			}
		}
		for i := range 3 {
			s.change(i, func(v *vitals) { v.Role, v.Etcd.State, v.Member.Leader = "controlplane", "Running", 1 })
		}
		expect("at first", api.QuorumHeld)
		s.change(1, func(v *vitals) { v.Etcd.State, v.Member.Leader = "Preparing", 0 })
		expect("with one member less", api.QuorumHeld)
		s.kill(2)
		s.change(0, func(v *vitals) { v.Member.Leader = 0 })
		expect("without a leader", api.QuorumLost)
		if !s.health["prod/n2"].Machine.ControlPlane {
			s.t.Error("the silent control plane has lost its role")
		}
		s.must(clusters.Restore{Run: "r1"}.Save(clusters.Registry{State: s.state}, "prod"))
		expect("after an interrupted restore", api.QuorumLost, "n0", "n1", "n2")
		s.working = map[string]Work{"prod/n0": Active, "prod/n1": Active}
		expect("while the restore runs", api.QuorumUnknown)
		s.working = nil
		s.must(clusters.EndRestore(clusters.Registry{State: s.state}, "prod"))
		expect("after it was abandoned", api.QuorumLost)
	})
}

func TestI22AnEtcdIsReportedOnceItHasALeader(t *testing.T) {
	withSite(t, 2, func(s *site) {
		var seen []string
		s.prober.SawEtcd = func(cluster string) error {
			seen = append(seen, cluster)
			return nil
		}
		s.change(0, func(v *vitals) { v.Role, v.Etcd.State, v.Member.Leader = "controlplane", "Preparing", 0 })
		if s.sweeps(2); len(seen) != 0 {
			s.t.Errorf("an etcd that waits for its bootstrap was reported: %v", seen)
		}
		s.change(0, func(v *vitals) { v.Etcd.State, v.Member.Leader = "Running", 1 })
		if s.sweeps(2); !slices.Equal(seen, []string{"prod"}) {
			s.t.Errorf("reported %v, want prod once", seen)
		}
	})
}

func TestAStaleMachineIsDownEvenIfItsOldEtcdIsHealthy(t *testing.T) {
	withSite(t, 2, func(s *site) {
		n := s.nodes[0]
		member, err := machines.NewStale(s.state, n, "r1", time.Now())
		s.must(err)
		_, err = s.state.UpdateCluster("c1", func(c *record.Cluster) { c.AddStale(member) })
		s.must(err)
		s.sweeps(1)
		if h := s.health[n.ID()]; h.Reason != reasonStaleEtcd || strings.Contains(h.Hint, "power on") {
			s.t.Errorf("%+v", h)
		}
	})
}

func TestI14ASilentWorkerThatTalosHasDiscoveredIsAMember(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.kill(1, 2)
		s.discovery = []talos.ClusterMember{{Hostname: "n0"}, {Hostname: "n1"}}
		s.sweeps(1)
		s.is("n1", "Down/NoAnswer")
		s.is("n2", "Unknown/NeverSeen")

		s.discovery = nil
		s.sweeps(1)
		s.is("n1", "Down/NoAnswer")
	})
}
