package install

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func wantResets(t *testing.T, m *simServer, want ...string) {
	t.Helper()
	if got := m.bmc.Resets(); !slices.Equal(got, want) {
		t.Errorf("resets %v, want %v", got, want)
	}
}

func TestAServerInItsFirmwareIsArmedWhileItIsOff(t *testing.T) {
	t.Parallel()
	withServer(t, "a run", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		if e := s.toMaintenance(); lifecycle.State(e.State) != lifecycle.Maintenance || m.logins != 2 {
			t.Fatalf("%+v with %d logins", e, m.logins)
		}
		if took := s.told("powering off")[0].Time.Sub(s.told("HPE")[0].Time); took > 35*time.Second {
			t.Errorf("it tried the override for %s", took)
		}
		wantResets(t, m, "ForceOff", "On")
	})
	withServer(t, "a boot over its installation", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		m.configured = true
		if err := s.c.BootOver(t.Context(), s.options.Inventory.Nodes[0]); err != nil {
			t.Error(err)
		}
		wantResets(t, m, "ForceOff", "On")
	})
	withServer(t, "it is not left off after a second refusal", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		m.bmc.Inject(redfishtest.Fault{Method: http.MethodPatch, Action: redfishtest.IgnoreWrite()})
		if e := s.toMaintenance(); api.Cause(e.Cause) != api.CauseOverrideNotKept || e.Hint == api.CauseHints[api.CauseOverrideNotKept] {
			t.Errorf("%+v", e)
		}
		wantResets(t, m, "ForceOff", "On")
	})
	withServer(t, "another refusal leaves the power alone", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		m.bmc.Inject(redfishtest.Fault{Method: http.MethodPatch, Action: redfishtest.Respond(http.StatusBadRequest, "")})
		if e := s.toMaintenance(); lifecycle.State(e.State) != lifecycle.Failed {
			t.Errorf("%+v", e)
		}
		wantResets(t, m)
	})
	withServer(t, "a Talos that answers after the plan is left alone", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		s.onEvent = func(store.Event) { m.locked(func() { m.configured, m.up = true, time.Now() }) }
		if e := s.toMaintenance(); lifecycle.State(e.State) != lifecycle.Held {
			t.Errorf("%+v", e)
		}
		wantResets(t, m)
	})
}

func TestAServerInItsFirmwareIsArmedAfterItsWipe(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		wipe     time.Duration
		powerOns int
	}{
		"while its kernel runs":              {20 * time.Second, 1},
		"while off, if the kernel was quick": {0, 2},
	} {
		withServer(t, name, redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
			m.configured, m.up, m.progress, m.wipe, m.kernel = true, time.Now(), redfishtest.KernelRuns, tt.wipe, time.Minute
			e := s.run(Request{Until: api.UntilMaintenance, Reinstall: map[string]bool{"a/node-1": true}, AcceptDataLoss: true}, 12*time.Minute)
			if lifecycle.State(e.State) != lifecycle.Maintenance || m.wipes != 1 || m.bmc.PowerOns() != tt.powerOns {
				t.Errorf("%+v after %d wipes and %d power-ons", e, m.wipes, m.bmc.PowerOns())
			}
		})
	}
}

func TestI1NoSessionStaysOpenWithAnotherMachine(t *testing.T) {
	t.Parallel()
	s := &site{}
	_, n, _ := inLife(t, s, lifecycle.Pending, stepNone)
	n.env.opts.Dial = func(context.Context, inventory.Node) (BMC, error) { return bmcOf{s, board2}, nil }
	if err := n.bmc.open(t.Context()); err == nil || classify(err).Cause != api.CauseIdentity || n.bmc.current != nil {
		t.Errorf("%v, and the session is %v", err, n.bmc.current)
	}
}
