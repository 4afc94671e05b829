package probe

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

var (
	noFault   = bmcreport.Reading{Known: []bmcreport.Topic{bmcreport.TopicFaults}}
	deadDrive = bmcreport.Reading{Known: noFault.Known, Faults: []bmcreport.Fault{{Severity: bmcreport.Critical, Part: "drive Bay 3"}}}
)

const sweepsAnHour = int(time.Hour / interval)

func withHardwareChecks(t *testing.T, size int, test func(*site)) {
	t.Helper()

	withSite(t, size, func(s *site) {
		s.checksHardware = true
		s.restart()
		test(s)
	})
}

func (s *site) setBMCs(report bmcreport.Reading, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.report = report
	s.bmcErr = err
}

func (s *site) wantFaultyNodes(want int) {
	s.t.Helper()

	if got := s.clusters[0].ListHardwareFaults(); len(got) != want {
		s.t.Errorf("the faults are %+v, want %d", got, want)
	}
}

func TestI10TheBMCOfAHealthyNodeIsAskedOnceAnHour(t *testing.T) {
	withHardwareChecks(t, 3, func(s *site) {
		s.setBMCs(noFault, nil)
		s.sweeps(3 * sweepsAnHour)
		s.prober.Wait()

		if s.logins != 9 {
			s.t.Errorf("three BMCs had %d logins in three hours", s.logins)
		}
		s.wantFaultyNodes(0)
		s.expect()
	})
}

func TestAHardwareFaultIsAnnouncedOnceAndLeavesTheNodeHealthy(t *testing.T) {
	withHardwareChecks(t, 1, func(s *site) {
		s.setBMCs(deadDrive, nil)
		s.sweeps(sweepsAnHour + 5)
		s.wantFaultyNodes(1)
		s.is("n0", "Healthy/")
		s.expect("n0 Faulty")

		s.prober.Wait()
		s.restart()
		s.sweeps(5)
		s.wantFaultyNodes(1)
		s.expect()
	})
}

func TestI14OnlyAnAnswerEndsAHardwareFault(t *testing.T) {
	withHardwareChecks(t, 1, func(s *site) {
		s.setBMCs(deadDrive, nil)
		s.sweeps(5)

		s.setBMCs(noFault, bmc.ErrUnreachable)
		s.sweeps(2 * sweepsAnHour)
		s.wantFaultyNodes(1)

		s.setBMCs(noFault, nil)
		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))
		s.wantFaultyNodes(0)
	})
}

func TestI10HardwareChecksSpareBusyNodesAndRefusedPasswords(t *testing.T) {
	withHardwareChecks(t, 3, func(s *site) {
		s.setBMCs(noFault, bmc.ErrUnauthorized)
		s.working = map[string]Work{"prod/n1": Active}
		s.must(machines.Hold(s.state, s.nodes[2], store.Hold{Reason: "new memory"}))
		s.sweeps(3 * sweepsAnHour)
		s.prober.Wait()

		if s.logins != 1 {
			s.t.Errorf("%d logins, want one for n0", s.logins)
		}
	})
}

func TestTheBMCOfANodeWithAFailedVolumeIsAskedAtOnce(t *testing.T) {
	withHardwareChecks(t, 2, func(s *site) {
		s.setBMCs(deadDrive, nil)
		s.change(1, func(v *vitals) {
			v.Ready = false
			v.Stall = talos.Stall{Volumes: []talos.StalledVolume{{ID: "/dev/vdc-1", StopsBoot: true}}}
		})

		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))

		if report := s.health["prod/n1"].Machine.Report; report == nil || len(report.Faults) != 1 || s.logins != 1 {
			s.t.Errorf("after %d logins, the report is %+v", s.logins, report)
		}
	})
}

func TestABMCThatIsReachableAgainIsHeardInTheNextSweep(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.sweeps(1)
		s.kill(1)
		s.power = bmc.Off
		s.setBMCs(noFault, bmc.ErrUnreachable)
		s.sweeps(1)
		s.is("n1", "Down/NoAnswer")

		s.setBMCs(noFault, nil)
		s.sweeps(1)
		s.is("n1", "Down/PoweredOff")
	})
}

var changedKey = &bmc.KeyError{Pinned: "sha256/old", Presented: "sha256/new"}

func TestNewBMCKeysOfRunningNodesAreWarningsWithOneCommand(t *testing.T) {
	withHardwareChecks(t, 2, func(s *site) {
		s.setBMCs(noFault, changedKey)
		s.sweeps(5)
		s.is("n0", "Healthy/")

		warnings := s.clusters[0].ListBMCWarnings()
		if len(warnings) != 2 || !strings.Contains(warnings[0].Hint, advice.PinKeys("prod", "n0", "n1").Inline()) {
			s.t.Errorf("the warnings are %+v", warnings)
		}

		s.setBMCs(noFault, nil)
		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))

		if warnings := s.clusters[0].ListBMCWarnings(); len(warnings) > 0 {
			s.t.Errorf("the keys are trusted again, and the warnings are %+v", warnings)
		}
	})
}

func TestOnlyAConfigThatSelectsASwappedNICHasAnOldMAC(t *testing.T) {
	t.Parallel()

	const old, added, kept = "0c:c4:7a:00:00:01", "0c:c4:7a:10:00:01", "0c:c4:7a:00:00:02"

	for nic, want := range map[string][]string{added: {old}, kept: nil, "eno1": nil} {
		n := node{Interface: nic, MACs: []string{added, kept}}
		n.Known.Facts.MACs = []string{old, kept}

		if got := n.findOldMACs(n.MACs); !slices.Equal(got, want) {
			t.Errorf("with the interface %s, the old MACs are %v, want %v", nic, got, want)
		}
	}
}
