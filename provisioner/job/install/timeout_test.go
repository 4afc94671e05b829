package install

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// withServer runs a subtest over one server on the virtual clock.
func withServer(t *testing.T, name string, profile redfishtest.Profile, test func(*testing.T, *sim, *simServer)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := newSim(t, 1, profile)
			test(t, s, s.servers[0])
		})
	})
}

func (s *sim) toMaintenance() store.Event {
	return s.run(Request{Until: api.UntilMaintenance}, longest)
}

func withoutBootProgress() redfishtest.Profile {
	p := redfishtest.Generic()
	p.Decorate[redfishtest.ResourceSystem] = func(_ redfishtest.Hardware, d redfishtest.Document) { delete(d, "BootProgress") }
	return p
}

func wantAllIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %q", part, text)
		}
	}
}

func TestASlowServerComesUpInItsFirstAttempt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		profile redfishtest.Profile
		post    time.Duration
		timeout string
	}{
		"each stage has the timeout":     {withoutBootProgress(), 14*time.Minute + 40*time.Second, ""},
		"BootProgress shows a self-test": {redfishtest.Dell(), 40 * time.Minute, ""},
		"PostState shows a self-test":    {redfishtest.HPE(), 40 * time.Minute, ""},
		"the inventory gives more time":  {withoutBootProgress(), 40 * time.Minute, "41m"},
	} {
		withServer(t, name, tt.profile, func(t *testing.T, s *sim, m *simServer) {
			m.post, s.options.Inventory.Nodes[0].BootTimeout = tt.post, tt.timeout
			if e := s.toMaintenance(); lifecycle.State(e.State) != lifecycle.Maintenance || m.bmc.PowerOns() != 1 {
				t.Errorf("%+v after %d power-ons", e, m.bmc.PowerOns())
			}
		})
	}
}

func TestI7ABootEndsAtTheSameTimeWithAndWithoutRestarts(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		fault func(*simServer)
		after time.Duration
		cause api.Cause
	}{
		"endless self-test": {func(m *simServer) { m.post = longest }, 45 * time.Minute, api.CauseNoDHCP},
		"nothing to boot":   {func(m *simServer) { m.noCable = true }, 15 * time.Minute, api.CauseNoDHCP},
		"boot loop":         {func(m *simServer) { m.post, m.loops = 3*time.Minute, true }, 18*time.Minute + 20*time.Second, api.CauseKernelNeverCameUp},
	} {
		for _, lifetime := range []time.Duration{time.Hour, 7 * time.Minute} {
			withServer(t, fmt.Sprint(name, " ", lifetime), redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
				tt.fault(m)
				s.options.Budgets.Attempts = 1
				var e store.Event
				for i := 0; i < 10 && lifecycle.State(e.State) != lifecycle.Failed; i++ {
					s.restart()
					e = s.run(Request{Until: api.UntilMaintenance}, lifetime)
				}
				ended, starts := e.Time, 1
				if tt.cause == api.CauseKernelNeverCameUp { // its own disk then has a timeout too
					ended, starts = s.told("may have halted")[0].Time, 2
					if took := e.Time.Sub(s.told("waiting for the system")[0].Time); took.Truncate(time.Minute) != 15*time.Minute {
						t.Errorf("it waited %s for its own disk", took)
					}
				}
				if took := ended.Sub(s.told("powering on")[0].Time); api.Cause(e.Cause) != tt.cause || (took-tt.after).Truncate(time.Minute) != 0 || took < tt.after || m.bmc.PowerOns() != starts {
					t.Errorf("%+v after %s and %d power-ons, want %q after %s", e, took, m.bmc.PowerOns(), tt.cause, tt.after)
				}
				wantAllIn(t, e.Hint, "bootTimeout", "provision console node-1 --cluster a")
			})
		}
	}
}

func TestSilenceIsExplainedOnceAfterThreeMinutes(t *testing.T) {
	t.Parallel()
	for want, others := range map[string]func(*Controller, func(dhcp.Packet)){
		"no other machine": func(*Controller, func(dhcp.Packet)) {},
		"02:00:00:00:00:09": func(_ *Controller, packet func(dhcp.Packet)) {
			packet(dhcp.Packet{Message: dhcpv4.MessageTypeDiscover, MAC: [6]byte{2, 5: 9}})
		},
	} {
		withServer(t, want, redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
			m.noCable = true
			packet := s.c.ObserveDHCP("eno2")
			time.AfterFunc(2*time.Minute, func() { others(s.c, packet) })
			e := s.run(Request{Until: api.UntilMaintenance}, 14*time.Minute)
			if after := e.Time.Sub(s.told("powering on")[0].Time); after.Truncate(time.Minute) != 3*time.Minute || lifecycle.State(e.State) != lifecycle.PowerCycled {
				t.Errorf("the last event came after %s: %+v", after, e)
			}
			wantAllIn(t, e.Message, want, m.facts.MACs[0], m.facts.MACs[1], "eno2", "portfast", "provision console node-1 --cluster a")
			if strings.Contains(e.Message, "firewall") != (want == "no other machine") {
				t.Errorf("only a host that has heard nobody may have a closed firewall: %s", e.Message)
			}
		})
	}
	withServer(t, "a later stage", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		m.kernel = time.Hour
		e := s.run(Request{Until: api.UntilMaintenance}, 7*time.Minute)
		wantAllIn(t, e.Message, stages[stageInitramfs].message, api.CauseHints[api.CauseKernelNeverCameUp], "upgrades.md#add-a-system-extension")
	})
}

func TestI30AFirmwareUpdateOutlastsTheLongestSelfTest(t *testing.T) {
	t.Parallel()

	for name, profile := range map[string]redfishtest.Profile{"a task": redfishtest.Dell(), "the flash state": redfishtest.HPE()} {
		withServer(t, name, profile, func(t *testing.T, s *sim, m *simServer) {
			t.Helper()

			m.post = 70 * time.Minute
			time.AfterFunc(2*time.Minute, func() { m.bmc.SetTrouble(redfishtest.Trouble{Update: "Firmware Update: BIOS"}) })
			time.AfterFunc(68*time.Minute, func() { m.bmc.SetTrouble(redfishtest.Trouble{}) })

			if e := s.toMaintenance(); lifecycle.State(e.State) != lifecycle.Maintenance || m.bmc.PowerOns() != 1 {
				t.Errorf("%+v after %d power-ons", e, m.bmc.PowerOns())
			}
		})
	}
}

func TestAFailedBootNamesTheLastDHCPPacketAndItsRemedy(t *testing.T) {
	t.Parallel()
	const discover, offer = dhcpv4.MessageTypeDiscover, dhcpv4.MessageTypeOffer
	for remedy, p := range map[string]dhcp.Packet{
		"4011":             {Class: dhcp.ClassPXE, Message: discover, Reply: offer, Proxy: true},
		"snooping":         {Class: dhcp.ClassPXE, Message: discover, Reply: offer},
		"dhcp.mode: proxy": {Class: dhcp.ClassPXE, Message: dhcpv4.MessageTypeRequest, Ignored: dhcp.OtherServer},
		"provision.yaml":   {Class: dhcp.ClassPXE, Message: discover, Ignored: dhcp.UnknownNetwork},
		"its disk":         {Class: dhcp.ClassPlain, Message: discover, Reply: offer},
	} {
		withServer(t, remedy, redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
			m.noCable, s.options.Budgets.Attempts = true, 1
			s.restart()
			mac, _ := net.ParseMAC(m.facts.MACs[1])
			p.MAC = [6]byte(mac)
			packet := s.c.ObserveDHCP("eno2")
			time.AfterFunc(2*time.Minute, func() {
				s.c.ObserveLease(dhcp.Lease{MAC: mac.String(), Class: dhcp.ClassPXE, Type: dhcp.TypeOffer})
				packet(p)
			})
			e := s.run(Request{Until: api.UntilMaintenance}, longest)
			if api.Cause(e.Cause) != api.CauseNoScript || len(s.told(stages[stageDHCP].message)) > 0 {
				t.Errorf("%+v", s.events)
			}
			wantAllIn(t, fmt.Sprint(e), mac.String(), p.Message.String(), string(p.Ignored), remedy)
		})
	}
}

func TestWhatAnInstalledNodeWaitsForIsToldOnce(t *testing.T) {
	t.Parallel()
	withServer(t, "a stage", redfishtest.Dell(), func(t *testing.T, s *sim, _ *simServer) {
		if e := s.run(Request{Until: api.UntilReady}, longest); lifecycle.State(e.State) != lifecycle.Ready || len(s.told(`stage "booting"`)) != 1 {
			t.Errorf("%+v", s.events)
		}
	})
	withServer(t, "crashes", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		m.crashes = func() []talos.Crash {
			return []talos.Crash{
				{Service: "etcd", Message: `exit code 2 (last log "unknown flag")`},
				{Service: "kubelet", Message: fmt.Sprintf(`exit code 1 (last log "%s no runtime")`, time.Now())},
			}
		}
		e := s.run(Request{Until: api.UntilReady}, longest)
		told := s.told("exit code")
		if len(told) != 1 || told[0].Time.Sub(s.bootstrapped) > time.Second || api.Cause(e.Cause) != api.CauseNotReady {
			t.Fatalf("it told %+v, and ended with %+v", told, e)
		}
		for _, text := range []string{told[0].Message, e.Error} {
			wantAllIn(t, text, "etcd", "exit code 2", "unknown flag", "kubelet", "no runtime")
		}
	})
}

func TestI8TheTimeWithoutAProcessDoesNotCountAgainstReadiness(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		_, n, _ := inLife(t, &site{}, lifecycle.Installed, stepNone)
		n.env.opts.PollInterval = time.Minute
		n.record.Since = time.Now().Add(-24 * time.Hour)

		began := time.Now()
		_, err := n.join.awaitService(t.Context())

		if waited := time.Since(began); err == nil || waited != n.env.budgets().ReadyTimeout {
			t.Errorf("after %s, it has ended with %v", waited, err)
		}
	})
}
