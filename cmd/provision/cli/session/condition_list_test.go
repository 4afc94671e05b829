package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

func TestTheDiagnosisOf50NodesThatAreOffFitsOnOneScreen(t *testing.T) {
	t.Parallel()

	const width, height = 80, 24

	f := condition.Facts{Cluster: "prod", Health: api.ClusterHealth{Status: api.ClusterUnhealthy, Quorum: api.QuorumHeld}}
	for i := range 1000 {
		n := api.NodeStatus{Node: fmt.Sprintf("node-%04d", i), Health: api.NodeHealth{Status: lifecycle.Healthy, Member: true}}
		if i < 3 {
			n.Health.Role = "controlplane"
		}

		if i%20 == 19 {
			n.Health = api.NodeHealth{Status: lifecycle.Down, Reason: "PoweredOff", Power: "Off", Member: true}
			f.Health.Findings = append(f.Health.Findings, api.HealthIssue{Code: "unreachable", Node: n.Node, Status: api.ClusterUnhealthy})
		}

		f.Nodes = append(f.Nodes, n)
	}

	c := condition.Of(f)
	if len(c.Blockers) != 1 || len(c.Blockers[0].Step.Command.Nodes) != 50 {
		t.Fatalf("the blockers are %+v", c.Blockers)
	}

	list := ConditionList(c, advice.Step.String)

	rows := 1
	for _, line := range list.Lines {
		rows += 1 + (len(line)+2)/width
	}

	if rows > height {
		t.Errorf("it takes %d rows:\n%s", rows, strings.Join(list.Lines, "\n"))
	}
}

func TestALineOfAConditionHasAtMostOneCommand(t *testing.T) {
	t.Parallel()

	hint := "check `talosctl services` and `talosctl dmesg`, then `kubectl get pods; true`; if that is fine, wait"
	step := advice.Resume.Of("prod").Run().After(hint)
	c := api.Condition{Blockers: []api.Blocker{{Summary: "it is ill", Step: step, Instead: []advice.Step{step.If("otherwise")}}}}

	text := strings.Join(ConditionList(c, advice.Step.String).Lines, "\n")
	for line := range strings.Lines(text) {
		if commands := strings.Count(line, "`")/2 + strings.Count(line, "provision "); commands > 1 || strings.Count(line, "`")%2 != 0 {
			t.Errorf("a line has %d commands, or a part of one:\n%s", commands, text)
		}
	}

	if !strings.Contains(text, "`kubectl get pods; true`") {
		t.Errorf("a command is cut:\n%s", text)
	}
}
