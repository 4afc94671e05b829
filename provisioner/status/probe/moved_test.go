package probe

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestANewMainboardAtAnotherAddressIsHealthyAndListedAsMoved(t *testing.T) {
	withSite(t, 2, func(s *site) {
		const lease, mac = "10.9.9.9", "0c:c4:7a:10:00:02"

		n := &s.nodes[1]
		old := store.Node{Cluster: "prod", Name: "n1", Run: "r1", State: "Ready", Address: lease, TalosFacts: identity.Facts{UUID: n.UUID}}
		s.must(s.state.Record(old, store.Event{}))

		n.UUID = ""
		n.MACs = []string{mac}

		answer := s.answers[n.IP]
		answer.Host = lease
		answer.Facts = identity.Facts{UUID: "7a1e0000-1234-4000-8000-0cc47affffff", MACs: n.MACs}
		s.answers[lease] = answer
		s.kill(1)

		s.restart()
		s.sweeps(1)
		s.is("n1", "Healthy/")

		want := []api.MovedNode{{Node: "n1", Address: lease, IP: n.IP, MACs: n.MACs}}
		if diff := cmp.Diff(want, s.clusters[0].Moved); diff != "" {
			s.t.Errorf("(-want +got):\n%s", diff)
		}
	})
}
