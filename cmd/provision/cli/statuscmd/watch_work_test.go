package statuscmd

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestTheWorkThatIsWatchedIsTheNewestThatGoesOnOrEndedMeanwhile(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	running := func(id, kind string) api.Job {
		return api.Job{Past: store.Past{ID: id, Cluster: "a", Kind: kind, Started: noon, Nodes: 24, Outcome: store.PastRunning}}
	}
	over := func(j api.Job) api.Job {
		j.Finished, j.Failed, j.Outcome = noon.Add(time.Hour), 7, store.PastFailed
		return j
	}
	first, second := running("r1", ""), running("r2", "restore")
	shown := board.Source{Title: "installation r1 of a, watching", Began: noon}
	ended := shown
	ended.Ended, ended.How = noon.Add(time.Hour), "17 done, 7 failed, 0 held"
	for name, tt := range map[string]struct {
		jobs   []api.Job
		former map[string]bool
		want   board.Source
	}{
		"none":                      {nil, nil, board.Source{}},
		"under way":                 {[]api.Job{over(second), first}, nil, shown},
		"of another kind":           {[]api.Job{second, over(first)}, nil, board.Source{Title: "restore r2 of a, watching", Began: noon}},
		"ended meanwhile":           {[]api.Job{over(first)}, nil, ended},
		"ended before the watching": {[]api.Job{over(first)}, map[string]bool{"r1": true}, board.Source{}},
		"continued meanwhile":       {[]api.Job{first}, map[string]bool{"r1": true}, shown},
	} {
		if diff := cmp.Diff(tt.want, workOf(tt.jobs, tt.former)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestTheBoardShowsTheProgressAndTheWaitingNodesOfARollout(t *testing.T) {
	t.Parallel()
	progress := api.RolloutProgress{Nodes: 2, Done: 1, MinutesLeft: 5, Waiting: []api.UpgradeNode{{Node: "n2", State: "Pending"}}}
	w := Watched{
		Nodes: func(context.Context) ([]store.Node, error) {
			return []store.Node{{Cluster: "a", Name: "n1", State: "Upgraded"}, {Cluster: "a", Name: "n2", State: "Upgraded"}}, nil
		},
		Holds: func(context.Context) ([]store.Hold, error) { return nil, nil },
		jobs: func(context.Context) ([]api.Job, error) {
			return []api.Job{{Past: store.Past{ID: "r2", Cluster: "a", Upgrade: true, Outcome: store.PastRunning}}}, nil
		},
		upgrades: func(context.Context) ([]api.UpgradeInfo, error) {
			return []api.UpgradeInfo{{ID: "r1", Cluster: "b"}, {ID: "r2", Cluster: "a", Active: true, Progress: progress}}, nil
		},
	}.withWaiting()
	if nodes, err := w.Nodes(t.Context()); err != nil || nodes[0].State != "Upgraded" || nodes[1].State != "Pending" {
		t.Errorf("the nodes are %+v: %v", nodes, err)
	}
	if work, _, err := w.look(t.Context()); err != nil || work.Progress != progress.String() {
		t.Errorf("the work is %+v: %v", work, err)
	}
}

// A daemon may accept the question and never answer. It is then treated like one that is gone.
func TestALookAtTheWorkHasALimit(t *testing.T) {
	t.Parallel()
	w := Watched{Holds: func(ctx context.Context) ([]store.Hold, error) {
		if _, bounded := ctx.Deadline(); !bounded {
			t.Error("the question has no time limit")
		}
		return nil, errors.New("no answer")
	}}
	if _, _, err := w.look(t.Context()); err == nil {
		t.Error("the missing answer is not reported as an error")
	}
}

func TestWhoWatchesSomeNodesSeesNoOther(t *testing.T) {
	t.Parallel()
	all := []store.Node{{Cluster: "a", Name: "n1"}, {Cluster: "a", Name: "n2"}, {Cluster: "b", Name: "n1"}}
	w := Watched{
		Nodes: func(context.Context) ([]store.Node, error) { return all, nil },
		events: func(_ context.Context, _ api.StreamOptions, visit func(api.Event) error) error {
			for _, n := range all {
				if err := visit(api.Event{Event: store.Event{Cluster: n.Cluster, Node: n.Name}}); err != nil {
					return err
				}
			}
			return nil
		},
	}.only(func(cluster, node string) bool { return cluster == "a" && node == "n1" })
	seen := 0
	if err := w.events(t.Context(), api.StreamOptions{}, func(e api.Event) error {
		seen++
		if e.Cluster != "a" || e.Node != "n1" {
			t.Errorf("an event of %s/%s is shown", e.Cluster, e.Node)
		}
		return nil
	}); err != nil || seen != 1 {
		t.Errorf("%d events, %v", seen, err)
	}
	if nodes, err := w.Nodes(t.Context()); err != nil || len(nodes) != 1 {
		t.Errorf("nodes %v, %v", nodes, err)
	}
}
