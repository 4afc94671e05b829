package daemon

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The next daemon still shows how a run ended.
func TestTheHistorySurvivesTheDaemon(t *testing.T) {
	t.Parallel()
	host := &fakeHost{state: openState(t)}
	d := newDaemon(t, host)
	stop := start(t, d, generation("1", node("a", true), node("b", true)))
	noted(t, d)
	answer, err := d.Plan(t.Context(), api.RunRequest{Cluster: "demo", Until: "maintenance"})
	if err != nil {
		t.Fatal(err)
	}
	begun, err := d.Start(t.Context(), api.RunRequest{Cluster: "demo", Digest: answer.Digest})
	if err != nil {
		t.Fatal(err)
	}
	until(t, "its end", func() bool { return !hasActive[*installOp](d.jobs, "demo") })
	stop()
	past, err := newDaemon(t, host).History(t.Context(), "demo")
	if err != nil || len(past) != 1 || past[0].Finished.Before(past[0].Started) || !past[0].Started.Equal(begun.Started) {
		t.Fatalf("the history is %+v, error %v", past, err)
	}
	want := store.Past{ID: begun.ID, Cluster: "demo", Target: "maintenance", Nodes: 2, Failed: 2, Outcome: store.PastFailed}
	if diff := cmp.Diff(want, past[0], cmpopts.IgnoreFields(store.Past{}, "Started", "Finished")); diff != "" {
		t.Errorf("the run (-want +got):\n%s", diff)
	}
}

// A daemon that dies cannot store the end of its runs. The next one finds out from the state.
func TestTheHistoryKnowsHowARunOfADeadDaemonStands(t *testing.T) {
	t.Parallel()
	state := openState(t)
	moment := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i, id := range []string{"lost", "newest", "other"} {
		p := store.Past{ID: id, Cluster: "demo", Started: moment.Add(time.Duration(i) * time.Hour), By: "user alice", Outcome: store.PastRunning}
		if id == "other" {
			p.Cluster = "other"
		}
		if err := state.SavePast(p); err != nil {
			t.Fatal(err)
		}
	}
	run := store.Run{ID: "newest", Cluster: "demo", Daemon: true, Started: moment.Add(time.Hour), Nodes: []string{"demo/a"}}
	if err := state.Record(store.Node{Cluster: "demo", Name: "a", Run: "newest", State: "Ready"}, store.Event{}); err != nil {
		t.Fatal(err)
	}
	if err := state.FinishRun(run, moment.Add(2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	before := store.Run{ID: "before", Cluster: "old", Daemon: true, Started: moment, Nodes: []string{"old/a"}} // an older program wrote no history
	if err := state.FinishRun(before, moment.Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	d := newDaemon(t, &fakeHost{state: state})
	d.settleHistory(t.Context())
	past, err := d.History(t.Context(), "demo")
	want := []store.Past{
		{ID: "newest", Cluster: "demo", By: "user alice", Started: moment.Add(time.Hour), Finished: moment.Add(2 * time.Hour), Nodes: 1, Outcome: store.PastDone},
		{ID: "lost", Cluster: "demo", By: "user alice", Started: moment, Outcome: store.PastStopped, Error: "the process that ran it has exited"},
	}
	if diff := cmp.Diff(want, past); diff != "" || err != nil {
		t.Errorf("the history, error %v (-want +got):\n%s", err, diff)
	}
	if past, err = d.History(t.Context(), ""); err != nil || len(past) != 4 {
		t.Errorf("all clusters have %+v, error %v", past, err)
	}
}

func TestAnUpgradeIsInTheHistoryAsItEnded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err    error
		states []lifecycle.State
		want   string
	}{
		{nil, []lifecycle.State{lifecycle.Upgraded}, store.PastDone},
		{rollout.ErrFailed, []lifecycle.State{lifecycle.Upgraded, lifecycle.Failed}, store.PastFailed},
		{fmt.Errorf("upgrade demo: %w", context.Canceled), nil, store.PastStopped},
	} {
		var p store.Past
		stored := storedRollout{records: map[string]rollout.Record{}}
		for i, s := range c.states {
			stored.records[fmt.Sprint("node-", i)] = rollout.Record{State: s}
		}
		stored.summarize(&p)
		if p, _ = withOutcome(p, c.err); p.Outcome != c.want || p.Failed != max(0, len(c.states)-1) {
			t.Errorf("%v: %+v, want %s", c.err, p, c.want)
		}
	}
}
