package probe

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnOutageAndItsEndAreAnnouncedOnceAcrossRestarts(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.is("n1", "Healthy/")
		s.kill(1)
		s.power = bmc.Off
		if took := s.sweeps(1); interval+took > time.Minute {
			s.t.Errorf("the outage was found after %s", interval+took)
		}
		s.is("n1", "Down/PoweredOff")
		s.expect("n1 Down")
		since := s.health["prod/n1"].Since
		s.sweeps(3)
		s.restart()
		s.sweeps(3)
		if h := s.health["prod/n1"]; !h.Since.Equal(since) || h.Power != "Off" {
			s.t.Errorf("after a restart: %+v, want it off since %s", h, since)
		}
		s.expect()
		s.revive(1)
		s.restart()
		s.sweeps(3)
		s.expect("n1 Healthy")
	})
}

func TestASilentNodeThatWasToldToWipeItselfNeedsAnInstallationUnlessItHasRunSince(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "r1", State: "Booting", Reinstall: true, ToldToWipe: time.Now()}, store.Event{}))
		s.kill(1)
		s.sweeps(2)
		if s.health["prod/n1"].Machine.WipedBy != "r1" {
			s.t.Errorf("after the wipe: %+v", s.health["prod/n1"])
		}
		s.revive(1)
		s.sweeps(int(resetGrace/interval) + 1)
		s.kill(1)
		s.sweeps(2)
		if s.health["prod/n1"].Machine.WipedBy != "" {
			s.t.Errorf("after it has run again: %+v", s.health["prod/n1"])
		}
	})
}

func TestAMemberThatDiesWhileTheDaemonIsStoppedIsDown(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.kill(2)
		s.restart()
		s.sweeps(1)
		s.is("n2", "Down/NoAnswer")
	})
}

func TestASweepWritesNoStateUnlessSomethingChanged(t *testing.T) {
	withSite(t, 4, func(s *site) {
		writes := func(sweeps int) bool {
			before, errBefore := os.ReadFile(s.file)
			s.sweeps(sweeps)
			after, errAfter := os.ReadFile(s.file)
			s.must(errors.Join(errBefore, errAfter))
			return !bytes.Equal(before, after) // each transaction of bbolt changes the file
		}
		s.sweeps(1)
		if writes(25) {
			s.t.Error("sweeps of a healthy cluster wrote to the state")
		}
		if s.kill(1); !writes(1) {
			s.t.Error("an outage was not stored")
		}
		if s.restart(); writes(25) {
			s.t.Error("sweeps during an outage wrote to the state")
		}
	})
}

func TestWhatANodeAnswersDecidesItsHealth(t *testing.T) {
	for name, c := range map[string]struct {
		node       int
		change     func(*vitals)
		n0, n1     string
		announcing string
	}{
		"not Ready":        {1, func(v *vitals) { v.Kubernetes.Ready = false }, "Healthy/", "Degraded/NodeNotReady", "n1 Degraded"},
		"never registers":  {1, func(v *vitals) { v.Kubernetes = talos.Node{Unregistered: true} }, "Healthy/", "Healthy/", ""},
		"stuck in a boot":  {1, func(v *vitals) { v.Stage = "booting" }, "Healthy/", "Degraded/NotRunning", "n1 Degraded"},
		"another machine":  {1, func(v *vitals) { v.Facts.UUID = "7a1e0000-1234-4000-8000-0cc47affffff" }, "Healthy/", "Down/WrongMachine", "n1 Down"},
		"reset":            {1, func(v *vitals) { v.Reached, v.State, v.WrongPKI = false, talos.Maintenance, true }, "Healthy/", "Down/MaintenanceMode", "n1 Down"},
		"rejects our cert": {1, func(v *vitals) { v.Reached, v.WrongPKI, v.Err = false, true, talos.ErrWrongPKI }, "Healthy/", "Unknown/NoCredentials", ""},
		"half an answer":   {1, func(v *vitals) { v.Err = errors.New("timeout") }, "Healthy/", "Unknown/IncompleteAnswer", ""},
		"no quorum":        {0, func(v *vitals) { v.Member.Leader = 0 }, "Degraded/EtcdUnhealthy", "Unknown/KubernetesAPIDown", "n0 Degraded"},
		"no etcd member":   {0, func(v *vitals) { v.Etcd.State = "Preparing" }, "Degraded/EtcdUnhealthy", "Unknown/KubernetesAPIDown", "n0 Degraded"},
		"no scheduler": {
			0, func(v *vitals) { v.UnreadyPods = []talos.Component{talos.Scheduler} }, "Degraded/StaticPodNotReady", "Healthy/", "n0 Degraded",
		},
		"a controller keeps failing": {
			1, func(v *vitals) {
				v.Failures = []talos.Failure{{Source: "k8s.KubeletSpecController", Attempts: 5}}
			}, "Healthy/", "Degraded/ControllerFailing", "n1 Degraded",
		},
		"a controller has failed once": {1, func(v *vitals) { v.Failures = []talos.Failure{{Source: "k8s.NodeApplyController", Attempts: 1}} }, "Healthy/", "Healthy/", ""},
		"a diagnostic":                 {1, func(v *vitals) { v.Diagnostics = []talos.Diagnostic{{ID: "kubelet-csr"}} }, "Healthy/", "Degraded/TalosDiagnostic", "n1 Degraded"},
		"no API server": {
			0, func(v *vitals) { v.UnreadyPods = []talos.Component{talos.APIServer} }, "Degraded/APIServerNotReady", "Unknown/KubernetesAPIDown", "n0 Degraded",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 2, func(s *site) {
				s.sweeps(1)
				s.change(c.node, c.change)
				s.sweeps(3)
				s.is("n0", c.n0)
				s.is("n1", c.n1)
				if c.announcing == "" {
					s.expect()
				} else {
					s.expect(c.announcing)
				}
				if s.logins > 0 {
					s.t.Error("a BMC was asked about a node that answers")
				}
			})
		})
	}
}

func TestABlipRaisesNothing(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.lost[s.nodes[1].IP] = 1
		s.change(2, func(v *vitals) { v.Kubernetes.Ready = false })
		s.sweeps(1)
		s.is("n1", "Healthy/")
		s.is("n2", "Degraded/NodeNotReady")
		s.revive(2)
		s.sweeps(1)
		s.expect()
	})
}

func TestANodeThatAJobChangesRaisesNothingUntilTheJobHasEnded(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.working = map[string]Work{"prod/n0": Active}
		s.kill(0)
		s.change(1, func(v *vitals) { v.Kubernetes.Ready = false })
		s.sweeps(5)
		s.is("n0", "Progressing/Job")
		s.is("n1", "Progressing/Job")
		s.expect()
		if s.logins > 0 {
			s.t.Error("the BMC was asked during the job")
		}
		s.kill(2)
		s.sweeps(1)
		s.expect("n2 Down")
		s.working = nil
		s.sweeps(1)
		s.expect("n0 Down")
	})
}

func TestAHoldSilencesANodeAndKeepsTheProbesOffItsBMC(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.must(machines.Hold(s.state, s.nodes[1], store.Hold{Reason: "new memory"}))
		s.kill(1)
		s.sweeps(5)
		s.is("n1", "Down/NoAnswer")
		s.expect()
		if s.logins > 0 || !s.health["prod/n1"].Held {
			s.t.Errorf("%d logins, and %+v", s.logins, s.health["prod/n1"])
		}
		_, err := machines.Release(s.state, s.nodes[1])
		s.must(err)
		s.sweeps(1)
		s.expect("n1 Down")
	})
}

func TestARemovedNodeIsNoMemberUntilItIsHealthyAgain(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		time.Sleep(time.Second)
		s.must(machines.Removed(s.state, s.nodes[1], store.Event{Time: time.Now(), Run: "removal"}, false))
		s.change(1, func(v *vitals) { v.Kubernetes.Registered = false }) // it has booted its old disk
		s.sweeps(seldom + 2)
		s.is("n1", "NotMember/Removed")
		s.kill(1)
		s.restart()
		s.sweeps(seldom + 2)
		s.is("n1", "NotMember/Removed")
		s.expect()
		s.revive(1)
		s.sweeps(seldom)
		s.is("n1", "Healthy/")
	})
}

func TestI14ANodeThatNeverAnsweredIsUnknownAndSeldomProbed(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.kill(1)
		s.sweeps(seldom)
		s.is("n1", "Unknown/NeverSeen")
		s.expect()
		if s.probes > seldom+2 || s.logins > 0 {
			s.t.Errorf("%d probes and %d logins", s.probes, s.logins)
		}
	})
}

func TestI10ARefusedPasswordIsNotTriedAgainBeforeAReload(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.kill(1)
		s.bmcErr = bmc.ErrUnauthorized
		s.sweeps(200)
		s.is("n1", "Down/NoAnswer")
		if s.logins != 1 {
			s.t.Errorf("%d logins, want 1", s.logins)
		}
		s.bmcErr, s.power = nil, bmc.Off
		s.prober.RetryPasswords()
		s.sweeps(1)
		s.is("n1", "Down/PoweredOff")
	})
}

func TestCredentialsAreReadOnceAndMissingOnesSeldom(t *testing.T) {
	withSite(t, 5, func(s *site) {
		s.sweeps(3 * seldom)
		if s.opens != len(s.nodes) {
			s.t.Errorf("credentials were read %d times for %d nodes", s.opens, len(s.nodes))
		}
		s.opens, s.accessErr = 0, errors.New("sops has no key")
		s.restart()
		s.sweeps(seldom)
		s.is("n1", "Unknown/NoCredentials")
		s.expect()
		if s.opens != 1 {
			s.t.Errorf("missing credentials were asked for %d times", s.opens)
		}
		s.accessErr = nil
		s.sweeps(1)
		s.is("n1", "Healthy/")
	})
}

func TestAControllerWithoutNetworkCallsNoNodeDown(t *testing.T) {
	withSite(t, 1000, func(s *site) {
		s.sweeps(1)
		clear(s.answers)
		s.bmcErr = errors.New("no route to host")
		if took := s.sweeps(1); took > 40*time.Second || s.mostAtOnce > parallel {
			s.t.Errorf("the sweep took %s, with %d probes at a time", took, s.mostAtOnce)
		}
		s.restart()
		s.sweeps(1)
		s.is("n7", "Unknown/NoNetwork")
		s.expect(" Unknown")
		for i := range s.nodes {
			s.revive(i)
		}
		s.sweeps(2)
		s.expect(" Healthy")
	})
}

func TestASiteThatItsBMCsReportOffIsDown(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.sweeps(1)
		s.kill(0, 1)
		s.power = bmc.Off
		s.sweeps(1)
		s.expect("n0 Down", "n1 Down")
	})
}

func TestANodeIsFoundAtItsFormerAddressAfterItsIPWasEdited(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.sweeps(1)
		s.nodes[1].IP = "10.9.9.9"
		s.prober.Follow(s.nodes, s.prober.sources)
		if took := s.sweeps(1); took > time.Second/2 { // the ip has a head start, in case the node responds at both
			s.t.Errorf("the sweep waited %s for the new address", took)
		}
		s.is("n1", "Healthy/")
	})
}

func TestAMemberThatRejectsTheCredentialsGetsTheRemedyForARotation(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.sweeps(1)
		s.change(0, func(v *vitals) { v.Reached, v.WrongPKI, v.Err = false, true, talos.ErrWrongPKI })
		s.sweeps(1)
		if want := verdict.RotatedTalosCAHint.For(advice.Subject{Cluster: "prod"}); s.health["prod/n0"].Hint != want || s.clusters[0].Findings[0].Hint != want {
			s.t.Errorf("the node is %+v, and the cluster %+v", s.health["prod/n0"], s.clusters[0])
		}
	})
}

func TestARequestedSweepSeesAPowerOnAtOnce(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.kill(1)
		s.power = bmc.Off
		s.sweeps(1)

		s.power = bmc.On
		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))
		if h := s.health["prod/n1"]; h.Power != "On" || !h.Machine.Starting {
			s.t.Errorf("after the power-on: %+v", h)
		}

		s.sweeps(int(diagnosis.BootTime/interval) + 1)
		if h := s.health["prod/n1"]; h.Machine.Starting {
			s.t.Errorf("after the time of a boot: %+v", h)
		}
	})
}

func TestTheNodeOfARolloutIsFoundOffIfNothingElseWillSaySo(t *testing.T) {
	for name, c := range map[string]struct {
		work  Work
		state string
		off   []int
		want  string
	}{
		"it reboots":                      {Active, "Rebooting", []int{1}, "Progressing/Job"},
		"the rack is off":                 {Active, "Rebooting", []int{1, 2}, "Down/PoweredOff"},
		"its job is interrupted":          {Interrupted, "Rebooting", []int{1}, "Down/PoweredOff"},
		"its installation is interrupted": {Interrupted, "Configured", []int{1}, "Down/PoweredOff"},
		"its installation powers it on":   {Interrupted, "Armed", []int{1}, "Progressing/Job"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 3, func(s *site) {
				s.sweeps(1)
				s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "u1", State: c.state, Since: time.Now()}, store.Event{}))
				s.working = map[string]Work{"prod/n1": c.work}
				s.power = bmc.Off
				s.kill(c.off...)
				s.sweeps(1)
				s.is("n1", c.want)
			})
		})
	}
}

func TestI14WithoutAStateTheSilentControlPlanesOfAnEtcdWithoutQuorumAreMembers(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.nodes[1].Labels = map[string]string{"role": "controlplane"}
		s.change(0, func(v *vitals) { v.Member.Leader = 0 })
		s.kill(1, 2)
		s.power = bmc.Off
		s.restart()
		s.sweeps(1)
		s.is("n1", "Down/PoweredOff")
		s.is("n2", "Unknown/NeverSeen")
	})
}

func TestANewMainboardThatOnlyTheStateCanTellIsHealthy(t *testing.T) {
	withSite(t, 2, func(s *site) {
		old := identity.Facts{UUID: s.nodes[1].UUID}
		s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "r1", State: "Ready", TalosFacts: old}, store.Event{}))
		s.nodes[1].UUID = ""
		s.change(1, func(v *vitals) { v.Facts.UUID = "7a1e0000-1234-4000-8000-0cc47affffff" })
		s.restart()
		s.sweeps(1)
		s.is("n1", "Healthy/")
	})
}

func TestI24AnInterruptedRolloutDoesNotHideThatEtcdHasLostItsData(t *testing.T) {
	for name, c := range map[string]struct {
		work  Work
		state string
		want  string
	}{
		"its config change is interrupted": {Interrupted, "Verifying", "Degraded/EtcdUnhealthy"},
		"its config change runs":           {Active, "Verifying", "Progressing/Job"},
		"its installation is interrupted":  {Interrupted, "Installed", "Progressing/Job"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 2, func(s *site) {
				s.sweeps(1)
				s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n0", Run: "u1", State: c.state, Since: time.Now()}, store.Event{}))
				s.working = map[string]Work{"prod/n0": c.work}
				s.change(0, func(v *vitals) {
					v.Member.Leader = 0
					v.Etcd = talos.Etcd{State: "Preparing", Waiting: true}
				})

				s.sweeps(1)
				s.is("n0", c.want)
			})
		})
	}
}

func TestTheFirstProbeFindsANodeThatHasBeenOffSinceItsReboot(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "u1", State: "Rebooting", Since: time.Now().Add(-2 * rebootTime)}, store.Event{}))
		s.working = map[string]Work{"prod/n1": Active}
		s.power = bmc.Off
		s.kill(1)
		s.restart()

		s.sweeps(1)
		s.is("n1", "Down/PoweredOff")
	})
}

func TestANodeThatStaysOffInItsTurnIsFoundBeforeTheRolloutGivesUp(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.sweeps(1)
		s.must(s.state.Record(store.Node{Cluster: "prod", Name: "n1", Run: "u1", State: "Rebooting", Since: time.Now()}, store.Event{}))
		s.working = map[string]Work{"prod/n1": Active}
		s.power = bmc.Off
		s.kill(1)
		s.sweeps(int(rebootTime/interval) + 2)
		s.is("n1", "Down/PoweredOff")
	})
}
