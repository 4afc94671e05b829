package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

func TestI9ThePlanOfACommitQuotesNoNodeAndNoCheck(t *testing.T) {
	t.Parallel()
	quoting := func(code rollout.Code, node string) []rollout.Finding {
		f := rollout.Find(code, node, "it says planted")
		f.Hint = "remove planted"
		return []rollout.Finding{f}
	}
	plan := withoutForeignText(rollout.Plan{
		Target: release.Version{Major: 1, Minor: 14}, Snapshot: "/planted", Findings: append(quoting(rollout.CodeCheckFailed, ""), quoting(rollout.CodeManifest, "")...),
		Nodes: []rollout.PlanNode{{
			Node: "n1", Action: rollout.ActionUpgrade, Version: release.Version{Major: 1, Minor: 13}, Findings: quoting(rollout.CodeWrongMachine, "n1"),
			SchematicChange: &schematic.Diff{AddedExtensions: []string{"iscsi-tools"}, RemovedKernelArgs: []string{"token=planted"}},
		}},
	})
	answer, err := json.Marshal([]any{Summary(plan), Uncompared(plan)})
	if err != nil || strings.Contains(string(answer), "planted") {
		t.Errorf("the answer quotes foreign text: %s (%v)", answer, err)
	}
	for _, want := range []string{string(rollout.CodeWrongMachine), "v1.13.0", "iscsi-tools", "extraKernelArgs"} {
		if !strings.Contains(string(answer), want) {
			t.Errorf("the answer lacks %q: %s", want, answer)
		}
	}
}

func TestThePlanOfACommitNamesAnObstacleOnce(t *testing.T) {
	t.Parallel()
	for code, want := range map[rollout.Code]string{rollout.CodeUnreachable: "n1: unreachable", rollout.CodeNotReady: "n1: node-not-ready"} {
		plan := withoutForeignText(rollout.Plan{Findings: []rollout.Finding{rollout.Find(code, "n1", "no route")}})
		got, _, _ := strings.Cut(Explain(plan), " -> ")
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
