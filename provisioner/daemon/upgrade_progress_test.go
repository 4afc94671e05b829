package daemon

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// storeRollout stores an unfinished rollout to v1.14.1. It has these records, and node-2 to node-4 left.
func storeRollout(t *testing.T, state *store.Store, records ...rollout.Record) {
	t.Helper()
	run := rollout.Run{ID: "U1", Cluster: "demo", Target: release.Version{Major: 1, Minor: 14, Patch: 1}, Started: time.Now(), Remaining: &api.Remaining{
		Nodes: []api.RemainingNode{{Name: "node-2"}, {Name: "node-4"}, {Name: "node-3"}}, Time: time.Now(), Work: 15, Begun: 5, Pace: time.Minute,
	}}
	must(t, state.SaveUpgradeRun("demo", run))
	for i, r := range records {
		if r.Run, r.Cluster, r.Node = run.ID, run.Cluster, fmt.Sprint("node-", i+1); r.Target == (release.Version{}) {
			r.Target = run.Target
		}
		must(t, state.RecordUpgrade(r.Cluster, r.Node, r, store.Event{}))
	}
}

func describeProgress(p api.RolloutProgress) string {
	text := fmt.Sprintf("%s; %d failed, %d held; waiting:", p, p.Failed, p.Held)
	for _, n := range p.Waiting {
		text += " " + n.Node
	}
	return text
}

func TestProgressCountsTheNodesOfTheApprovedPlan(t *testing.T) {
	t.Parallel()
	upgraded := rollout.Record{State: lifecycle.Upgraded}
	for want, records := range map[string][]rollout.Record{
		"1 of 4 nodes; 0 failed, 0 held; waiting: node-4 node-3":        {upgraded, {State: lifecycle.Rebooting}},
		"1 of 4 nodes; 1 failed, 0 held; waiting: node-4 node-3":        {upgraded, {State: lifecycle.Failed}},
		"1 of 4 nodes; 1 failed, 0 held; waiting: node-2 node-4 node-3": {upgraded, {State: lifecycle.Pending, Failure: "rolled back"}},
		"2 of 4 nodes; 0 failed, 1 held; waiting: node-4":               {upgraded, upgraded, {State: lifecycle.Held}},
		"0 of 4 nodes; 0 failed, 0 held; waiting: node-4 node-3 node-1": {{State: lifecycle.Upgraded, Target: release.Version{Major: 1, Minor: 13}}, {State: lifecycle.Gated}},
	} {
		state := openState(t)
		storeRollout(t, state, records...)
		all, err := newDaemon(t, &fakeHost{state: state}).Upgrades(t.Context())
		if err != nil || len(all) != 1 || describeProgress(all[0].Progress) != want {
			t.Errorf("got %+v, want %s: %v", all, want, err)
		}
	}
}

func TestAnActiveRolloutHasProgressBeforeItsFirstNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", "v1.14.1", "v1.14.1"), untilStopped)
		all, err := s.Upgrades(t.Context())
		if want := "0 of 2 nodes; 0 failed, 0 held; waiting: node-1 node-2"; err != nil || len(all) != 1 || describeProgress(all[0].Progress) != want {
			t.Fatalf("got %+v, want %s: %v", all, want, err)
		}
		storeRollout(t, s.h.state, rollout.Record{State: lifecycle.Upgraded}, rollout.Record{State: lifecycle.Rebooting})
		time.Sleep(2 * time.Minute)
		if all, err = s.Upgrades(t.Context()); err != nil || all[0].Progress.String() != "1 of 4 nodes, about 13 minutes left" {
			t.Errorf("got %+v: %v", all, err)
		}
	})
}

func TestTheHistoryOfAContinuedRolloutKeepsItsNodesAndItsFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", "v1.13.9", "v1.13.9", "v1.13.9", "v1.13.9"), done)
		upgraded := rollout.Record{State: lifecycle.Upgraded}
		storeRollout(t, s.h.state, upgraded, rollout.Record{State: lifecycle.Failed, Error: "it runs v1.13.9"})
		var during []store.Past
		s.h.set(func() {
			s.h.talos["node-1"] = "v1.14.1"
			s.h.run = func(ctx context.Context) error {
				during, _ = s.History(ctx, "demo")
				storeRollout(t, s.h.state, upgraded, rollout.Record{State: lifecycle.Pending, Failure: "it runs v1.13.9"})
				return rollout.ErrWithdrawn
			}
		})
		s.command(api.UpgradeRequest{Cluster: "demo", To: "v1.14.1", Continue: true})
		idle()
		after, err := s.History(t.Context(), "demo")
		if err != nil || len(during) != 1 || len(after) != 1 || during[0].Nodes != 4 {
			t.Fatalf("while it ran: %+v; afterwards: %+v, %v", during, after, err)
		}
		if p := after[0]; p.Nodes != 4 || p.Failed != 1 || p.Outcome != store.PastFailed || p.Error != "node-2: it runs v1.13.9" {
			t.Errorf("the history has %+v", p)
		}
	})
}
