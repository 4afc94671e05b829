package install

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// withSharedPort has a node with bmc.neverOff, whose BMC is gone while the machine is off.
func withSharedPort(t *testing.T, name string, profile redfishtest.Profile, test func(*testing.T, *sim, *simServer)) {
	t.Helper()
	profile.SharedPort = true
	withServer(t, name, profile, func(t *testing.T, s *sim, m *simServer) {
		s.options.Inventory.Nodes[0].BMC.NeverOff = true
		s.restart()
		test(t, s, m)
	})
}

// dying is a client whose process is killed right before or right after the restart.
type dying struct {
	*bmc.Client
	sends bool
	kill  func()
}

func (d dying) Restart(ctx context.Context) (err error) {
	if d.sends {
		err = d.Client.Restart(ctx)
	}
	d.kill()
	return err
}

// killAtRestart runs until the restart, stores nothing after it, and begins a new controller.
func (s *sim) killAtRestart(sends bool, r Request) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	dial, save := s.c.env.opts.Dial, s.c.env.saveRecord
	s.c.env.opts.Dial = func(ctx context.Context, n inventory.Node) (BMC, error) {
		b, err := dial(ctx, n)
		client, _ := b.(*bmc.Client)
		return dying{client, sends, cancel}, err
	}
	s.c.env.saveRecord = func(r store.Node, e store.Event, machines ...store.Machine) error {
		if ctx.Err() != nil {
			return errKilled
		}
		return save(r, e, machines...)
	}
	r.Cluster, r.Selected, r.AllAtOnce = "a", s.options.Inventory.Nodes, true
	plan, err := s.c.Plan(ctx, r)
	if err == nil {
		_, err = s.c.Run(ctx, plan)
	}
	if !errors.Is(err, errKilled) && !errors.Is(err, context.Canceled) {
		s.t.Fatalf("it was not killed: %v", err)
	}
	s.restart()
}

func TestAServerThatMustNeverBeOffIsRestarted(t *testing.T) {
	t.Parallel()
	reaches := func(t *testing.T, s *sim, want lifecycle.State) {
		t.Helper()
		if e := s.toMaintenance(); lifecycle.State(e.State) != want {
			t.Errorf("%+v, want %s", e, want)
		}
	}
	withSharedPort(t, "once", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		reaches(t, s, lifecycle.Maintenance)
		wantResets(t, m, "ForceRestart")
	})
	withSharedPort(t, "once, although the answer is lost", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		m.bmc.Inject(redfishtest.Fault{Method: http.MethodPost, Path: "/redfish/v1/Systems/**", Action: redfishtest.CloseAfter()})
		reaches(t, s, lifecycle.Maintenance)
		wantResets(t, m, "ForceRestart")
	})
	for name, sends := range map[string]bool{"I8: killed before the restart": false, "I8: killed after the restart": true} {
		withSharedPort(t, name, redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
			s.killAtRestart(sends, Request{Until: api.UntilMaintenance})
			reaches(t, s, lifecycle.Maintenance)
			wantResets(t, m, "ForceRestart")
		})
	}
	withSharedPort(t, "I8: killed before the restart of a running Talos", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		m.configured, m.up = true, time.Now()
		r := Request{Until: api.UntilMaintenance, AcceptDataLoss: true, Reinstall: map[string]bool{"a/node-1": true}}
		s.killAtRestart(false, r)
		s.run(r, 3*time.Minute)
		wantResets(t, m, "ForceRestart")
	})
	withSharedPort(t, "I15: not if a Talos answers by then", redfishtest.Dell(), func(t *testing.T, s *sim, m *simServer) {
		s.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.Armed {
				m.locked(func() { m.configured, m.up = true, time.Now() })
			}
		}
		reaches(t, s, lifecycle.Held)
		if wantResets(t, m); m.bmc.Override().Enabled != "Disabled" {
			t.Error("it stays armed")
		}
	})
	withSharedPort(t, "not if it can be armed only while off", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		reaches(t, s, lifecycle.Failed)
		wantResets(t, m)
	})
}
