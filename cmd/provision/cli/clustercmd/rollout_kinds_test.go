package clustercmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

//nolint:paralleltest // it extends the table of kinds
func TestThePlanOfANewKindOfRolloutFollowsItsRow(t *testing.T) {
	known := kinds.Kinds
	defer func() { kinds.Kinds = known }()
	kinds.Kinds = append(slices.Clone(known), kinds.Kind{Stored: "trim", Name: "trim", Verb: "trim", Columns: []string{"TALOS"}})
	var out strings.Builder
	node := rollout.PlanNode{Node: "n1", Role: rollout.Worker, Action: rollout.ActionUpgrade, Batch: 1, Version: release.Version{Major: 1, Minor: 14}}
	if err := upgradeTable(&out, rollout.Plan{Software: "trim", Nodes: []rollout.PlanNode{node}}); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Fields("ORDER NODE ROLE ACTION TALOS REASONS 1 n1 worker trim v1.14.0 -"), strings.Fields(out.String())); diff != "" {
		t.Errorf("its plan (-want +got):\n%s", diff)
	}
}
