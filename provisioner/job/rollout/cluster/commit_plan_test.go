package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestI9ThePlanOfACommitQuotesNoNodeAndNoCheck(t *testing.T) {
	t.Parallel()
	quoting := func(code finding.Code, node string) []finding.Finding {
		f := finding.Find(code, node, "it says planted")
		f.Hint = "remove planted"
		return []finding.Finding{f}
	}
	plan := withoutForeignText(rollout.Plan{
		Target: release.Version{Major: 1, Minor: 14}, Snapshot: "/planted", Findings: append(quoting(finding.CodeCheckFailed, ""), quoting(finding.CodeManifest, "")...),
		Nodes: []rollout.PlanNode{{
			Node: "n1", Action: rollout.ActionUpgrade, Version: release.Version{Major: 1, Minor: 13}, Findings: quoting(finding.CodeWrongMachine, "n1"),
			SchematicChange: &schematic.Diff{AddedExtensions: []string{"iscsi-tools"}, RemovedKernelArgs: []string{"token=planted"}},
		}},
	})
	answer, err := json.Marshal([]any{Summary(plan), Uncompared(plan)})
	if err != nil || strings.Contains(string(answer), "planted") {
		t.Errorf("the answer quotes foreign text: %s (%v)", answer, err)
	}
	for _, want := range []string{string(finding.CodeWrongMachine), "v1.13.0", "iscsi-tools", "extraKernelArgs"} {
		if !strings.Contains(string(answer), want) {
			t.Errorf("the answer lacks %q: %s", want, answer)
		}
	}
}

func TestThePlanOfACommitNamesAnObstacleOnce(t *testing.T) {
	t.Parallel()
	for code, want := range map[finding.Code]string{finding.CodeUnreachable: "n1: unreachable", finding.CodeNotReady: "n1: node-not-ready"} {
		plan := withoutForeignText(rollout.Plan{Findings: []finding.Finding{finding.Find(code, "n1", "no route")}})
		got, _, _ := strings.Cut(Explain(plan), " -> ")
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
