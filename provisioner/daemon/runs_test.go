package daemon

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The pauses between failed runs grow to a minute. A successful run ends them.
func TestRunsThatComeToNothingAreTriedLessAndLess(t *testing.T) {
	t.Parallel()
	r := backoffs{}
	var lengths [7]time.Duration
	before := time.Now()
	for i := range lengths {
		r.note("demo", true)
		lengths[i] = r.byCluster["demo"].pause
	}
	want := [7]time.Duration{2, 4, 8, 16, 32, 60, 60}
	for i := range want {
		want[i] *= time.Second
	}
	if diff := cmp.Diff(want, lengths); diff != "" {
		t.Errorf("pauses (-want +got):\n%s", diff)
	}
	if until := r.byCluster["demo"].until; until.Sub(before) < maxRunPause || time.Until(until) > maxRunPause {
		t.Errorf("rests for %s more", time.Until(until))
	}
	r.note("demo", false)
	if len(r.byCluster) != 0 {
		t.Errorf("after a run that worked: %v", r.byCluster)
	}
}

// A daemon shows the runs of the previous one, so that a person who watches a run sees its end.
func TestRunsOfTheDaemonBeforeAreTold(t *testing.T) {
	t.Parallel()
	state := openState(t)
	begun := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
	put := func(cluster string, states ...string) store.Run {
		t.Helper()
		r, _, err := state.BeginRun(store.Run{ID: "run-" + cluster, Cluster: cluster, Started: begun, Daemon: cluster != "single", Until: "ready", Nodes: []string{cluster + "/a", cluster + "/b"}})
		if err != nil {
			t.Fatal(err)
		}
		for i, s := range states {
			n := store.Node{Cluster: cluster, Name: string(rune('a' + i)), Run: r.ID, State: s, Since: begun.Add(time.Minute)}
			if err := state.Record(n, store.Event{Cluster: cluster, Node: n.Name, State: s}); err != nil {
				t.Fatal(err)
			}
		}
		return r
	}
	put("going", "Booting", "Failed")
	put("stopped", "Booting", "Ready")
	if err := state.StopRun("stopped", "", "run-stopped"); err != nil {
		t.Fatal(err)
	}
	put("single", "Booting")
	if err := state.FinishRun(put("done", "Ready", "Held"), begun.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	runs, err := newDaemon(t, &fakeHost{state: state}).Runs(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	type told struct {
		Finished, Stopped      bool
		Done, Failed, Held, On int
	}
	got := map[string]told{}
	for _, r := range runs {
		one := told{Finished: !r.Finished.IsZero(), Stopped: r.Stopped}
		if s := r.Summary; s != nil {
			one.Done, one.Failed, one.Held, one.On = len(s.Done), len(s.Failed), len(s.Held), len(s.Unfinished)
		}
		if r.Until != "ready" || r.Nodes != 2 || !r.Started.Equal(begun) {
			t.Errorf("the run is told as %+v", r)
		}
		got[r.ID] = one
	}
	want := map[string]told{
		"run-going":   {},
		"run-stopped": {Finished: true, Stopped: true, On: 2},
		"run-done":    {Finished: true, Done: 1, Held: 1},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("runs (-want +got):\n%s", diff)
	}
}

// If a run of a person cannot begin, it ends with the reason. The daemon does not start it again.
func TestARunThatCannotBeginIsNotTriedAgain(t *testing.T) {
	t.Parallel()
	host := &fakeHost{state: openState(t), prepare: func(context.Context, int64) error { return errors.New("the factory is away") }}
	d := newDaemon(t, host)
	start(t, d, generation("1", node("a", true)))
	noted(t, d)
	answer, err := d.Plan(t.Context(), api.RunRequest{Cluster: "demo"})
	if err != nil {
		t.Fatal(err)
	}
	begun, err := d.Start(t.Context(), api.RunRequest{Cluster: "demo", Digest: answer.Digest})
	if err != nil {
		t.Fatal(err)
	}
	until(t, "its end", func() bool { return !hasActive[*installOp](d.jobs, "demo") })
	d.Apply(generation("2", node("a", true), node("b", false)))
	until(t, "a look after it", func() bool { return marks(t, host.state)["demo/b"] == markOff })
	runs, err := d.Runs(t.Context())
	if err != nil || len(runs) != 1 || runs[0].ID != begun.ID || runs[0].Error != "the factory is away" || runs[0].Finished.IsZero() {
		t.Errorf("runs: %+v, %v; want %s with its error", runs, err, begun.ID)
	}
	if n := host.prepared.Load(); n != 1 {
		t.Errorf("begun %d times, want once", n)
	}
	if _, found, err := host.state.UnfinishedRun("demo", ""); found || err != nil {
		t.Errorf("the state has the run: %t, %v", found, err)
	}
}

// A request that makes no sense is refused.
func TestARequestThatCannotBeMeantIsRefused(t *testing.T) {
	t.Parallel()
	d := newDaemon(t, &fakeHost{state: openState(t)})
	if _, err := d.Plan(t.Context(), api.RunRequest{Cluster: "demo"}); !errors.Is(err, api.ErrUnavailable) {
		t.Errorf("a plan before the daemon leads: %v", err)
	}
	start(t, d, generation("1", node("a", true)))
	for _, r := range []api.RunRequest{
		{Cluster: "other"}, {Cluster: "demo", Nodes: "b"}, {Cluster: "demo", Until: "done"}, {Cluster: "demo", MaxFailures: "-1"},
		{Cluster: "demo", Selector: "=="}, {Cluster: "demo", Reinstall: "b"}, {Cluster: "demo", Exclude: "a["},
	} {
		if _, err := d.Plan(t.Context(), r); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%+v is answered by %v, want that it is invalid", r, err)
		}
	}
	for _, err := range []error{
		d.Stop(t.Context(), "demo"), d.Release(t.Context(), "demo", "a"), d.Hold(t.Context(), store.Hold{Cluster: "demo", Node: "b"}),
	} {
		if !errors.Is(err, api.ErrNotFound) {
			t.Errorf("what is not there is answered by %v", err)
		}
	}
}

// The daemon starts the newest plan with the confirmed digest. That must not be the plan of another
// person, who only looked at what --accept-data-loss would do.
func TestI13APlanThatAcceptsDataLossIsNotStartedForOneThatDoesNot(t *testing.T) {
	t.Parallel()
	d := newDaemon(t, &fakeHost{state: openState(t)})
	start(t, d, versions("g1", "v1.14.1"))
	careful, errCareful := d.Plan(t.Context(), api.RunRequest{Cluster: "demo"})
	other, errOther := d.Plan(t.Context(), api.RunRequest{Cluster: "demo", AcceptDataLoss: true})
	shown, _ := d.plans.findPlan(careful.Digest, d.inventory.newestGeneration())
	info, err := d.Start(t.Context(), api.RunRequest{Cluster: "demo", Digest: careful.Digest})
	if err := errors.Join(errCareful, errOther, err); err != nil {
		t.Fatal(err)
	}
	if info.ID != shown.RunID() || careful.Digest == other.Digest {
		t.Errorf("the run %s was started, want %s; the digests are %s and %s", info.ID, shown.RunID(), careful.Digest, other.Digest)
	}
}
