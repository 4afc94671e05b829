package rollout_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// trimming is a kind of rollout that the product does not have.
type trimming struct {
	runner  **rollout.Runner
	trimmed map[string]int
}

func (k trimming) Plan(_ context.Context, s rollout.Survey) (plan rollout.Plan, tasks []rollout.Task, _ error) {
	for _, m := range s.Machines {
		if k.trimmed[m.Name] == 0 {
			record := (*k.runner).NewRecord(m)
			record.Disruption = rollout.DisruptionNone
			plan.Nodes = append(plan.Nodes, rollout.PlanNode{Node: m.Name, Action: rollout.ActionUpgrade})
			tasks = append(tasks, rollout.Task{Record: record})
		}
	}
	return plan, tasks, nil
}

func (k trimming) Apply(_ context.Context, w *rollout.Work) error {
	k.trimmed[w.Record().Node]++
	return nil
}

func (trimming) Verify(context.Context, *rollout.Work) error { return nil }

//nolint:paralleltest // it extends the table of kinds
func TestANewKindOfRolloutNeedsOnlyItsChangeAndOneRow(t *testing.T) {
	before := kinds.Kinds
	defer func() { kinds.Kinds = before }()
	kinds.Kinds = append(slices.Clone(before), kinds.Kind{Stored: "trim", Name: "trim", Noun: "trim of disks", Finished: "trimmed"})
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		var runner *rollout.Runner
		o, k := w.options("v1.13.9"), trimming{&runner, map[string]int{}}
		o.Software, o.Target, o.Change = "trim", release.Version{}, k
		result, err := w.carryOut(func() (_ *rollout.Runner, err error) {
			runner, err = rollout.New(o)
			return runner, err
		})
		if err != nil || len(result.Nodes) != 4 {
			t.Fatalf("the rollout ended with %v: %+v", err, result)
		}
		for _, n := range result.Nodes {
			if k.trimmed[n.Node] != 1 || n.State != lifecycle.Upgraded || n.Message != "trimmed" {
				t.Errorf("%s was changed %d times, and ended as %+v", n.Node, k.trimmed[n.Node], n)
			}
		}
		if what := (store.Past{Kind: string(result.Software)}).What(); what != "trim of disks" {
			t.Errorf("the history calls it %q", what)
		}
	})
}
