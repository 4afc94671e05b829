package clustercmd

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

func rolloutOf(kind string, reboots, minutes int, names ...string) api.Rollout {
	r := api.Rollout{Kind: kind, Reboots: reboots, EstimatedMinutes: minutes}
	for _, name := range names {
		r.Nodes = append(r.Nodes, api.RolloutNode{Node: name, Change: "a change"})
	}
	return r
}

func TestI14TheSummarySaysWhatAMergeDoesAndWhatIsUnknown(t *testing.T) {
	t.Parallel()
	nodes := func(all ...api.PlanNode) api.Plan { return api.Plan{Nodes: all} }
	done, five := api.PlanNode{Action: api.ActionDone}, []string{"a", "b", "c", "d", "e"}
	blocked := rolloutOf("config", 0, 0, "a")
	blocked.Obstacles = []string{"no quorum"}
	blocked.Findings = []api.Obstacle{{Text: "no quorum"}}
	for want, p := range map[string]wholePlan{
		"no changes": {Plan: nodes(done, api.PlanNode{Action: api.ActionSkip})},
		"5 nodes upgrade, 5 reboots, about 30 minutes":                            {Rollouts: []api.Rollout{rolloutOf("talos", 5, 25, five...), rolloutOf("kubernetes", 0, 5, five...)}},
		"1 node upgrades, 2 nodes change their config, 2 reboots, about 1 minute": {Rollouts: []api.Rollout{rolloutOf("talos", 1, 1, "a"), rolloutOf("config", 1, 0, "a", "b")}},
		"1 node changes its config, 1 rollout blocked":                            {Rollouts: []api.Rollout{blocked}},
		"2 nodes install, 1 is WIPED":                                             {Plan: nodes(api.PlanNode{Action: api.ActionInstall, Reinstall: true}, api.PlanNode{Action: api.ActionConfigure})},
		"1 node held for safety":                                                  {Plan: nodes(done, api.PlanNode{Action: api.ActionHold})},
		"1 member without a file":                                                 {Unmanaged: []api.UnmanagedMember{{Name: "a"}}},
		"1 node file deleted":                                                     {Deleted: []string{"a"}},
		"1 node not compared":                                                     {Plan: nodes(done, api.PlanNode{Action: api.ActionSkip, Uncompared: "no key"})},
		"not everything was compared":                                             {Plan: nodes(done), Uncompared: []string{"a is silent"}},
	} {
		p.compared = true
		if got := planSummary(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := planSummary(wholePlan{Plan: nodes(done)}); got == "no changes" {
		t.Error("a dry run, which compares nothing, has found no changes")
	}
}

func TestACommentOnlyHasTheCommandsThatAPersonMustRun(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ daemon, automatic, command bool }{
		"an automatic rollout": {true, true, false}, "a manual rollout": {true, false, true}, "a runner's own plan": {false, false, false},
	} {
		r := rolloutOf("talos", 1, 5, "node-01")
		r.Automatic, r.Snapshot = tc.automatic, ".no-state/backups"
		var out strings.Builder
		if err := planMarkdown(&out, wholePlan{Rollouts: []api.Rollout{r}, Inventory: session.InventoryRead{Daemon: tc.daemon}}); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); strings.Contains(got, "provision upgrade") != tc.command || strings.Contains(got, r.Snapshot) || !strings.Contains(got, "node-01: a change") {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

func TestAPlanDoesNotPromiseThatTheDaemonAppliesABreakingChange(t *testing.T) {
	t.Parallel()
	var p wholePlan
	p.Inventory.Daemon = true
	for code, want := range map[string]bool{"config-breaking": false, "held": true} {
		heading := rolloutHeading(p, api.Rollout{Kind: "config", Automatic: true, Findings: []api.Obstacle{{Code: code}}})
		if strings.Contains(heading, "daemon") != want {
			t.Errorf("with the obstacle %s, the heading is %q", code, heading)
		}
	}
}
