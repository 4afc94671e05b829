package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/util/release"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

//nolint:paralleltest // it extends the table of kinds
func TestThePlanOfANewKindOfRolloutFollowsItsRow(t *testing.T) {
	known := rollout.Kinds
	defer func() { rollout.Kinds = known }()
	rollout.Kinds = append(slices.Clone(known), rollout.Kind{Stored: "trim", Name: "trim", Verb: "trim", Columns: []string{"TALOS"}})
	var out strings.Builder
	node := upgrade.PlanNode{Node: "n1", Role: upgrade.Worker, Action: upgrade.ActionUpgrade, Batch: 1, Version: release.Version{Major: 1, Minor: 14}}
	if err := upgradeTable(&out, upgrade.Plan{Software: "trim", Nodes: []upgrade.PlanNode{node}}); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Fields("ORDER NODE ROLE ACTION TALOS REASONS 1 n1 worker trim v1.14.0 -"), strings.Fields(out.String())); diff != "" {
		t.Errorf("its plan (-want +got):\n%s", diff)
	}
}
