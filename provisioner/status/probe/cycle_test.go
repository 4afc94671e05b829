package probe

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// loseInReboot lets n1 go off in its turn.
func (s *site) loseInReboot() {
	s.sweeps(1)
	s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "u1", State: "Rebooting", Since: time.Now()}, store.Event{}))
	s.working = map[string]Work{"prod/n1": Active}
	s.power = bmc.Off
	s.kill(1)
}

func TestANodeThatStaysOffInItsTurnIsDownAtTheSecondSweep(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.loseInReboot()

		s.sweeps(2)
		s.is("n1", "Down/PoweredOff")
		s.expect("n1 Down")
	})
}

func TestThePowerCycleOfARolloutIsNoOutage(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.loseInReboot()

		s.sweeps(1)
		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))
		s.is("n1", "Progressing/Job")

		s.power = bmc.On
		s.sweeps(2)
		s.is("n1", "Progressing/Job")
		s.expect()
	})
}
