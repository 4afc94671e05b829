package probe

import (
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
)

func (s *site) changePassword(password string, result error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.password = password
	s.bmcErr = result
}

func (s *site) wantRejections(want int) {
	s.t.Helper()

	warnings := s.clusters[0].ListBMCWarnings()
	if len(warnings) != want || want > 0 && warnings[0].Code != api.IssueBMCLogin {
		s.t.Errorf("the warnings are %+v, want %d rejected logins", warnings, want)
	}
}

func (s *site) wantLogins(want int) {
	s.t.Helper()
	s.prober.Wait()

	if s.logins != want {
		s.t.Errorf("%d logins, want %d", s.logins, want)
	}
}

func TestI10EachPasswordOfASilentSiteIsTriedOnce(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.sweeps(1)
		s.kill(0, 1)
		s.power = bmc.Off

		s.changePassword("wrong", bmc.ErrUnauthorized)
		s.sweeps(sweepsAnHour)
		s.wantLogins(2)

		if h := s.health["prod/n1"]; h.Machine.BMCLogin == "" {
			s.t.Errorf("the rejection is no fact of %+v", h)
		}

		s.changePassword("wrong too", bmc.ErrUnauthorized)
		s.sweeps(sweepsAnHour)
		s.wantLogins(4)

		s.changePassword("right", nil)
		s.sweeps(1)
		s.is("n1", "Down/PoweredOff")
	})
}

func TestTheHourlyCheckKeepsARejectedLoginUntilThePasswordWorks(t *testing.T) {
	withHardwareChecks(t, 2, func(s *site) {
		s.changePassword("wrong", bmc.ErrUnauthorized)
		s.sweeps(3 * sweepsAnHour)
		s.is("n1", "Healthy/")
		s.wantRejections(2)
		s.wantLogins(2)

		s.changePassword("right", nil)
		s.sweeps(1)
		s.wantRejections(0)
		s.wantLogins(4)
	})
}

func TestALoginThatAPlanHasSeenRejectedShowsWithoutAnotherTry(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.sweeps(1)
		s.rejections.Note(bmc.Config{Address: s.nodes[1].BMC.Address}, bmc.ErrUnauthorized)

		if !s.prober.TakeLoginNews() {
			s.t.Error("no sweep is due")
		}

		s.sweeps(1)
		s.wantRejections(1)
		s.wantLogins(0)
	})
}
