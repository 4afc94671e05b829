package probe

import (
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/cluster/clusters"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/cluster/restore"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestTheHintOfAControlPlaneFollowsTheStateOfEtcd(t *testing.T) {
	withSite(t, 4, func(s *site) {
		hints := func(when string, want ...string) {
			s.t.Helper()
			s.sweeps(1)
			for i, n := range s.nodes {
				if got := s.health[n.ID()].Hint; got != want[i] {
					s.t.Errorf("%s, %s has the hint %q, want %q", when, n.Name, got, want[i])
				}
			}
		}
		n2 := advice.Subject{Cluster: "prod", Node: "n2"}
		silent, worker, resume := reasons[reasonNoAnswer].hint.For(n2), reasons[reasonAPIDown].hint.For(n2), RestoreHint("prod")
		for i := range 3 {
			s.change(i, func(v *talos.Vitals) { v.Role, v.Etcd.State, v.Member.Leader = "controlplane", "Running", 1 })
		}
		hints("at first", "", "", "", "")
		s.change(1, func(v *talos.Vitals) { v.Etcd.State, v.Member.Leader = "Preparing", 0 })
		hints("with a quorum", "", reasons[reasonEtcd].hint.For(advice.Subject{Host: s.nodes[1].IP}), "", "")
		s.kill(2)
		s.change(0, func(v *talos.Vitals) { v.Member.Leader = 0 })
		hints("without a quorum", hintNoQuorum, hintNoQuorum, silent, worker)
		s.must(restore.Record{Run: "r1"}.Save(clusters.Registry{State: s.state}, "prod"))
		hints("after an interrupted restore", resume, resume, resume, worker)
		s.working = map[string]bool{"prod/n0": true, "prod/n1": true}
		hints("while the restore runs", "", "", silent, "")
		s.working = nil
		s.must(restore.End(clusters.Registry{State: s.state}, "prod"))
		hints("after it was abandoned", hintNoQuorum, hintNoQuorum, silent, worker)
	})
}

func TestI22AnEtcdIsReportedOnceItHasALeader(t *testing.T) {
	withSite(t, 2, func(s *site) {
		var seen []string
		s.prober.SawEtcd = func(cluster string) error {
			seen = append(seen, cluster)
			return nil
		}
		s.change(0, func(v *talos.Vitals) { v.Role, v.Etcd.State, v.Member.Leader = "controlplane", "Preparing", 0 })
		if s.sweeps(2); len(seen) != 0 {
			s.t.Errorf("an etcd that waits for its bootstrap was reported: %v", seen)
		}
		s.change(0, func(v *talos.Vitals) { v.Etcd.State, v.Member.Leader = "Running", 1 })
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
		if h := s.health[n.ID()]; !h.Status.Failing() || MayPowerOn(h) || h.Hint != member.Remedy(n.Cluster, n.Name) {
			s.t.Errorf("%+v", h)
		}
	})
}
