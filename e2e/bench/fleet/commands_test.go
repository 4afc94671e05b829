package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestTheTargetsAreJudgedFromTheRowsThatWereMeasured(t *testing.T) {
	t.Parallel()

	cpu := func(seconds time.Duration) cost { return cost{CPU: seconds * time.Second} }
	all := results{
		{Name: "plan", Nodes: 500, cost: cost{CPU: 10 * time.Second, Connections: 1000}, Baseline: new(cpu(50))},
		{Name: "plan NODE", Nodes: 500, cost: cpu(5), Baseline: new(cpu(45))},
		{Name: "status", Nodes: 500, cost: cpu(4), Baseline: new(cpu(1))},
		{Name: "cluster health", Nodes: 500, cost: cost{Failure: "exit status 1"}, Baseline: new(cpu(16))},
		{Name: "cluster kubeconfig", Nodes: 500, cost: cpu(1)},
		{Name: "events", Nodes: 500, cost: cpu(3), Baseline: new(cpu(2))},
		{Name: "silent: plan", Nodes: 500, cost: cost{FirstOutput: 7 * time.Second, Failure: "exit status 1"}},
		{Name: "events", Nodes: 5000, cost: cpu(33)},
	}

	targets := all.listTargets()

	got := make([][2]float64, 0, len(targets))
	for _, target := range targets {
		got = append(got, [2]float64{target.Value, target.Limit})
	}

	want := [][2]float64{{0.2, 0.25}, {2, 2}, {0.5, 1.0 / 3}, {0.25, 0.5}, {1.5, 1}, {7, 3}, {11, 12}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("values and limits (-want +got):\n%s", diff)
	}
}

func TestEachRowHasItsOwnNameAndEachTargetItsRows(t *testing.T) {
	t.Parallel()

	rows := map[string]int{}
	for _, c := range listCommands() {
		if rows[c.name()]++; rows[c.name()] > 1 {
			t.Errorf("two rows are called %s", c.name())
		}
	}

	for _, l := range cpuLimits {
		if rows[l.name] == 0 || rows[l.other] == 0 {
			t.Errorf("the target of %s over %s lacks a row", l.name, l.other)
		}
	}
}
