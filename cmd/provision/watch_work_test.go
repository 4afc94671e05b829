package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestTheWorkThatIsWatchedIsTheNewestThatGoesOnOrEndedMeanwhile(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	over := func(r web.RunInfo) web.RunInfo {
		r.Finished = noon.Add(time.Hour)
		r.Summary = &web.RunSummary{Done: make([]store.Node, 17), Failed: make([]store.Node, 7)}
		return r
	}
	first, second := web.RunInfo{ID: "r1", Cluster: "a", Started: noon}, web.RunInfo{ID: "r2", Cluster: "b", Started: noon}
	alone := web.RunInfo{ID: daemon.UnnamedRun, Cluster: "a", Started: noon}
	shown := board.Source{Title: "run r1 of a, watching", Began: noon}
	ended := shown
	ended.Ended, ended.How = noon.Add(time.Hour), "17 done, 7 failed, 0 held"
	for name, tt := range map[string]struct {
		runs    []web.RunInfo
		cluster string
		former  map[string]bool
		want    board.Source
	}{
		"none":                      {nil, "", nil, board.Source{}},
		"under way":                 {[]web.RunInfo{over(second), first}, "", nil, shown},
		"of this cluster":           {[]web.RunInfo{second, first}, "a", nil, shown},
		"ended meanwhile":           {[]web.RunInfo{over(first)}, "", nil, ended},
		"ended before the watching": {[]web.RunInfo{over(first)}, "", map[string]bool{"r1": true}, board.Source{}},
		"of another process":        {[]web.RunInfo{alone}, "", nil, board.Source{Title: "a run of a, watching", Began: noon}},
	} {
		if diff := cmp.Diff(tt.want, workOf(tt.runs, tt.cluster, tt.former)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// A daemon may accept the question and never answer. It is then treated like one that is gone.
func TestALookAtTheWorkHasALimit(t *testing.T) {
	t.Parallel()
	w := watched{holds: func(ctx context.Context) ([]store.Hold, error) {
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
	w := watched{
		nodes: func(context.Context) ([]store.Node, error) { return all, nil },
		events: func(_ context.Context, _ web.StreamOptions, visit func(web.Event) error) error {
			for _, n := range all {
				if err := visit(web.Event{Event: store.Event{Cluster: n.Cluster, Node: n.Name}}); err != nil {
					return err
				}
			}
			return nil
		},
	}.only(func(cluster, node string) bool { return cluster == "a" && node == "n1" })
	seen := 0
	if err := w.events(t.Context(), web.StreamOptions{}, func(e web.Event) error {
		seen++
		if e.Cluster != "a" || e.Node != "n1" {
			t.Errorf("an event of %s/%s is shown", e.Cluster, e.Node)
		}
		return nil
	}); err != nil || seen != 1 {
		t.Errorf("%d events, %v", seen, err)
	}
	if nodes, err := w.nodes(t.Context()); err != nil || len(nodes) != 1 {
		t.Errorf("nodes %v, %v", nodes, err)
	}
}
