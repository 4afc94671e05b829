package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestTheHistoryOfAClusterKeepsItsNewestFiftyRuns(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		s := connect(t, location, store.Options{})
		for i := range 53 {
			p := store.Past{ID: fmt.Sprintf("r%02d", i), Cluster: "a", Started: at(i), Outcome: store.PastDone}
			if err := s.SavePast(p); err != nil {
				t.Fatal(err)
			}
		}
		other := store.Past{ID: "other", Cluster: "ab", Started: at(1), Outcome: store.PastRunning, By: "user alice"}
		if err := s.SavePast(other); err != nil {
			t.Fatal(err)
		}
		// The daemon that continues a run did not start it.
		end := store.Past{ID: "other", Cluster: "ab", Started: at(7), Finished: at(9), Outcome: store.PastFailed, Failed: 2, By: "this daemon", Error: strings.Repeat("é", 900)}
		if err := s.SavePast(end); err != nil {
			t.Fatal(err)
		}
		s = reopen(t, s, location)
		past, err := s.History("a")
		if err != nil || len(past) != 50 || past[0].ID != "r52" || past[49].ID != "r03" {
			t.Errorf("the history of a has %d runs, error %v: %+v", len(past), err, past)
		}
		past, err = s.History("ab")
		want := end
		want.By, want.Started, want.Error = "user alice", at(1), strings.Repeat("é", 500)+"…"
		if diff := cmp.Diff([]store.Past{want}, past); diff != "" || err != nil {
			t.Errorf("the history of ab, error %v (-want +got):\n%s", err, diff)
		}
		if past, err = s.History(""); err != nil || len(past) != 51 || !slices.ContainsFunc(past, func(p store.Past) bool { return p.ID == "other" }) {
			t.Errorf("all clusters have %d runs, error %v", len(past), err)
		}
		if report, err := s.Check(); err != nil || len(report.Problems) > 0 {
			t.Errorf("the state is not sound: %+v, %v", report.Problems, err)
		}
	})
}

func TestThePaceOfAModelIsThatOfItsNewestTwentyStays(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		s := connect(t, location, store.Options{})
		for i := range 22 {
			if err := s.AddPace(store.Pace{Model: "Dell R650", Seconds: map[string][]int{"Booting": {i}, "Maintenance": {7}}}); err != nil {
				t.Fatal(err)
			}
		}
		s = reopen(t, s, location)
		paces, err := s.Paces()
		if err != nil || len(paces) != 1 || paces[0].Model != "Dell R650" {
			t.Fatalf("paces %+v, error %v", paces, err)
		}
		booting := paces[0].Seconds["Booting"]
		if len(booting) != 20 || booting[0] != 2 || booting[19] != 21 || len(paces[0].Seconds["Maintenance"]) != 20 {
			t.Errorf("kept are %v", paces[0].Seconds)
		}
	})
}
