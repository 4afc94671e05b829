package daemon

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// waitingSite is suspended, and has a person's upgrade of node-1 that waits for a window. node-2 is held.
func waitingSite(t *testing.T) *site {
	t.Helper()
	s := newSite(t, openState(t), versions("g1", good, good), done)
	s.suspendNow()
	s.h.set(func() {
		s.h.held, s.h.opens = "node-2", time.Now().Add(time.Minute)
		s.h.run = func(context.Context) error { // as the loop, it stores no run before the first node
			must(t, s.h.state.SaveUpgradeRun("demo", rollout.Run{ID: "U0", Finished: time.Now()}))
			return rollout.ErrClosed
		}
	})
	s.Apply(versions("g2", bad, bad))
	time.Sleep(10 * time.Second)
	s.command(api.UpgradeRequest{Cluster: "demo"})
	time.Sleep(10 * time.Second)
	s.h.set(func() { s.h.opens, s.h.run, s.h.requests = time.Time{}, done, nil })
	return s
}

func TestI18AnUpgradeThatWaitsForItsWindowStaysWithinTheConfirmedPlan(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		meanwhile func(*site)
		rollouts  int
	}{
		"a restart":      {func(s *site) { s.restart(versions("g2", bad, bad)) }, 1},
		"a release":      {func(s *site) { s.h.set(func() { s.h.held = "" }) }, 0},
		"another target": {func(s *site) { s.restart(versions("g3", fixed, fixed)) }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := waitingSite(t)
			tt.meanwhile(s)
			s.expect("after "+name, "demo suspend", tt.rollouts)
		})
	}
}

func TestASuspensionIsToldAgainAfterAnUpgradeThatHasWaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := waitingSite(t)
		idle()
		var last store.Event
		must(t, s.h.state.EventsAfter(0, func(_ uint64, e store.Event) bool {
			last = e
			return true
		}))
		if !strings.Contains(last.Error, kinds.ResumeCommand("demo")) {
			t.Errorf("the last event is %+v", last)
		}
	})
}

// Earlier releases read these bytes after a rollback of the program.
func TestAnAutomaticRequestIsStoredAsEarlierReleasesStoredIt(t *testing.T) {
	t.Parallel()
	const released = `{"request":{"cluster":"demo","stops":true},"by":"a change of the inventory","automatic":true,"run":"U1"}`
	var r requestedUpgrade
	must(t, json.Unmarshal([]byte(released), &r))
	if stored, err := json.Marshal(&r); err != nil || string(stored) != released || r.Confirmed != nil {
		t.Errorf("it is stored as %s, error %v", stored, err)
	}
}
