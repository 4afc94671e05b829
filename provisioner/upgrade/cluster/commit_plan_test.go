package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/util/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestI9ThePlanOfACommitQuotesNoNodeAndNoCheck(t *testing.T) {
	t.Parallel()
	quoting := func(code upgrade.Code, node string) []upgrade.Finding {
		f := upgrade.Find(code, node, "it says planted")
		f.Hint = "remove planted"
		return []upgrade.Finding{f}
	}
	plan := withoutForeignText(upgrade.Plan{
		Target: release.Version{Major: 1, Minor: 14}, Snapshot: "/planted", Findings: append(quoting(upgrade.CodeCheckFailed, ""), quoting(upgrade.CodeManifest, "")...),
		Nodes: []upgrade.PlanNode{{
			Node: "n1", Action: upgrade.ActionUpgrade, Version: release.Version{Major: 1, Minor: 13}, Findings: quoting(upgrade.CodeWrongMachine, "n1"),
			SchematicChange: &schematic.Diff{AddedExtensions: []string{"iscsi-tools"}, RemovedKernelArgs: []string{"token=planted"}},
		}},
	})
	answer, err := json.Marshal([]any{Summary(plan), Uncompared(plan)})
	if err != nil || strings.Contains(string(answer), "planted") {
		t.Errorf("the answer quotes foreign text: %s (%v)", answer, err)
	}
	for _, want := range []string{string(upgrade.CodeWrongMachine), "v1.13.0", "iscsi-tools", "extraKernelArgs"} {
		if !strings.Contains(string(answer), want) {
			t.Errorf("the answer lacks %q: %s", want, answer)
		}
	}
}

func TestThePlanOfACommitNamesAnObstacleOnce(t *testing.T) {
	t.Parallel()
	for code, want := range map[upgrade.Code]string{upgrade.CodeUnreachable: "n1: unreachable", upgrade.CodeNotReady: "n1: node-not-ready"} {
		plan := withoutForeignText(upgrade.Plan{Findings: []upgrade.Finding{upgrade.Find(code, "n1", "no route")}})
		got, _, _ := strings.Cut(Explain(plan), " -> ")
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
