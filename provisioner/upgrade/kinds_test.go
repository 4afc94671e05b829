package upgrade_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/util/release"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// trimming is a kind of rollout that the product does not have.
type trimming struct {
	runner  **upgrade.Runner
	trimmed map[string]int
}

func (k trimming) Plan(_ context.Context, s upgrade.Survey) (plan upgrade.Plan, tasks []upgrade.Task, _ error) {
	for _, m := range s.Machines {
		if k.trimmed[m.Name] == 0 {
			record := (*k.runner).NewRecord(m)
			record.Disruption = upgrade.DisruptionNone
			plan.Nodes = append(plan.Nodes, upgrade.PlanNode{Node: m.Name, Action: upgrade.ActionUpgrade})
			tasks = append(tasks, upgrade.Task{Record: record})
		}
	}
	return plan, tasks, nil
}

func (k trimming) Apply(_ context.Context, w *upgrade.Work) error {
	k.trimmed[w.Record().Node]++
	return nil
}

func (trimming) Verify(context.Context, *upgrade.Work) error { return nil }

//nolint:paralleltest // it extends the table of kinds
func TestANewKindOfRolloutNeedsOnlyItsChangeAndOneRow(t *testing.T) {
	before := rollout.Kinds
	defer func() { rollout.Kinds = before }()
	rollout.Kinds = append(slices.Clone(before), rollout.Kind{Stored: "trim", Name: "trim", Noun: "trim of disks", Finished: "trimmed"})
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		var runner *upgrade.Runner
		o, k := w.options("v1.13.9"), trimming{&runner, map[string]int{}}
		o.Software, o.Target, o.Change = "trim", release.Version{}, k
		result, err := w.carryOut(func() (_ *upgrade.Runner, err error) {
			runner, err = upgrade.New(o)
			return runner, err
		})
		if err != nil || len(result.Nodes) != 4 {
			t.Fatalf("the rollout ended with %v: %+v", err, result)
		}
		for _, n := range result.Nodes {
			if k.trimmed[n.Node] != 1 || n.State != upgrade.Upgraded || n.Message != "trimmed" {
				t.Errorf("%s was changed %d times, and ended as %+v", n.Node, k.trimmed[n.Node], n)
			}
		}
		if what := (store.Past{Kind: string(result.Software)}).What(); what != "trim of disks" {
			t.Errorf("the history calls it %q", what)
		}
	})
}
