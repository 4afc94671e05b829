package install

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func markStale(t *testing.T, s *store.Store, n inventory.Node) {
	t.Helper()
	member, err := machines.NewStale(s, n, "r1", time.Now())
	if err == nil {
		_, err = s.UpdateCluster("c1", func(c *record.Cluster) { c.AddStale(member) })
	}
	if err != nil {
		t.Fatal(err)
	}
}

func isStale(t *testing.T, s *store.Store, n inventory.Node) bool {
	t.Helper()
	found, err := machines.At(s, n)
	if err != nil {
		t.Fatal(err)
	}
	return found.Stale != nil
}

func TestAStaleMachineOnlyBootsToBeWiped(t *testing.T) {
	t.Parallel()
	reinstall := Request{Until: api.UntilMaintenance, Reinstall: map[string]bool{"a/node-1": true}, AcceptDataLoss: true}
	withStale := func(name string, test func(*testing.T, *sim, *simServer) (stays bool)) {
		withServer(t, name, redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
			m.configured = true
			markStale(t, s.options.Store, s.options.Inventory.Nodes[0])
			if stays := test(t, s, m); isStale(t, s.options.Store, s.options.Inventory.Nodes[0]) != stays {
				t.Errorf("stale must be %t after %+v", stays, s.events)
			}
		})
	}
	withStale("an installation", func(t *testing.T, s *sim, m *simServer) bool {
		if e := s.toMaintenance(); api.Cause(e.Cause) != api.CauseStaleEtcd {
			t.Errorf("%+v", e)
		}
		wantResets(t, m)
		return true
	})
	withStale("a boot over its installation", func(t *testing.T, s *sim, m *simServer) bool {
		if s.c.BootOver(t.Context(), s.options.Inventory.Nodes[0]) == nil {
			t.Error("it was booted")
		}
		wantResets(t, m)
		return true
	})
	withStale("a reinstallation that fails while it is off", func(t *testing.T, s *sim, m *simServer) bool {
		m.bmc.Inject(redfishtest.Fault{Method: http.MethodPatch, Action: redfishtest.IgnoreWrite()})
		s.run(reinstall, longest)
		wantResets(t, m, "ForceOff")
		return true
	})
	withStale("Ctrl-C while it is off, and a run without --reinstall", func(t *testing.T, s *sim, m *simServer) bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.onEvent = func(e store.Event) {
			if strings.HasPrefix(e.Message, "powered off") {
				cancel()
			}
		}
		r := reinstall
		r.Cluster, r.Selected, r.AllAtOnce = "a", s.options.Inventory.Nodes, true
		plan, err := s.c.Plan(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = s.c.Run(ctx, plan) // it is interrupted
		s.restart()
		s.toMaintenance()
		wantResets(t, m, "ForceOff")
		return true
	})
}

func TestI8AMachineIsStaleUntilItsWipeWhereverTheControllerDies(t *testing.T) {
	t.Parallel()
	for at, died := 1, true; died && !t.Failed(); at++ {
		synctest.Test(t, func(t *testing.T) {
			k := newReinstall(t)
			first := k.open()
			markStale(t, k.state, k.nodes[0])
			k.at, k.after = at, true
			_, _ = k.run(first, k.reinstall()) // it may be killed
			c, _ := k.w.controller()
			if died = c == nil; died {
				time.Sleep(2 * time.Second)
				k.at = 0
				second := k.open()
				if _, wipes := k.cycles(); wipes == 0 && !isStale(t, k.state, k.nodes[0]) {
					t.Errorf("killed at %d: it is neither wiped nor stale", at)
				}
				if summary, err := k.run(second, k.reinstall()); err != nil || len(summary.Done) != 1 {
					t.Errorf("killed at %d: %+v, %v", at, summary, err)
				}
			}
			if isStale(t, k.state, k.nodes[0]) {
				t.Errorf("killed at %d: it is still stale", at)
			}
			k.close()
		})
	}
}
