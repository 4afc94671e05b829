package main

import (
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyExecutedGoStatementsAndLocksCount(t *testing.T) {
	t.Parallel()
	source := fstest.MapFS{"e2e/fleet/fleet.go": {Data: []byte(`func f() {
	go func() { a.Lock() }()
	if no {
		b.RLock()
	}
	w.Go(g)
}
`)}}
	const file = module + "e2e/fleet/fleet.go:"
	got, err := reached("mode: set\n"+file+"1.10,2.12 1 1\n"+file+"2.12,2.24 1 0\n"+file+"3.2,3.8 1 1\n"+file+"3.8,5.3 1 0\n"+file+"6.2,6.9 1 1\n", source)
	if diff := cmp.Diff([]string{"e2e/fleet/fleet.go:2.1", "e2e/fleet/fleet.go:6.3"}, got); diff != "" || err != nil {
		t.Errorf("error %v, points (-want +got):\n%s", err, diff)
	}
}

func TestTheCheapestTestsThatReachEverythingKeepTheRaceDetector(t *testing.T) {
	t.Parallel()
	spare, points := redundant([]run{
		{"Cheap", 1, []string{"a", "b"}},
		{"Repeats", 2, []string{"a", "b"}},
		{"Alone", 9, []string{"a", "c"}},
	})
	if diff := cmp.Diff([]string{"Repeats"}, spare); diff != "" || points != 3 {
		t.Errorf("%d points, tests without the race detector (-want +got):\n%s", points, diff)
	}
}
