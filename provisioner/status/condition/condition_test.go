package condition_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// ready returns the facts of a cluster that is healthy and in sync, a minute after its last job.
func ready() condition.Facts {
	now := time.Now()
	return condition.Facts{
		Cluster:    "prod",
		Now:        now,
		Inventory:  api.InventoryInfo{Loaded: now.Add(-time.Hour), Commit: &api.Commit{Hash: "aaaaaaaaaaaaaaaa"}},
		Jobs:       []api.Job{{Past: store.Past{ID: "u1", Upgrade: true, Started: now.Add(-time.Hour), Finished: now.Add(-time.Minute), Outcome: store.PastDone}}},
		Comparison: api.Comparison{Time: now},
		Health:     api.ClusterHealth{Status: api.ClusterHealthy, Checked: now},
	}
}

func failed(f *condition.Facts) {
	f.Rollout = api.UpgradeInfo{ID: "u1", Stopped: "a node failed", Nodes: []api.UpgradeNode{{Node: "n1", State: "Failed", Message: "rolled back", Cordoned: true}}}
	f.Suspensions = []api.Suspension{{Cause: store.SuspendedByFailure, Kind: "talos", Since: time.Now()}}
}

func needs(r api.Rollout) func(*condition.Facts) {
	r.Kind, r.Nodes = "talos", []api.RolloutNode{{Node: "n1"}}
	return func(f *condition.Facts) { f.Comparison.Rollouts = []api.Rollout{r} }
}

func lacks(n backlog.Node) func(*condition.Facts) {
	n.Name = "n1"
	return func(f *condition.Facts) { f.Backlog = backlog.Cluster{AutoInstall: true, Nodes: []backlog.Node{n}} }
}

func TestTheRetryOfAMissingImageIsNoProgressUntilANodeBegins(t *testing.T) {
	t.Parallel()

	for state, want := range map[string]api.ConditionStatus{"Pending": api.ConditionBlocked, "Cordoned": api.ConditionProgressing} {
		f := condition.Facts{Cluster: "prod"}
		f.Rollout = api.UpgradeInfo{ID: "run-2", Target: "v1.13.7", Active: true, Nodes: []api.UpgradeNode{{Node: "node-01", State: state}}}
		f.Record.Started = &record.StartedRollout{Run: "run-2", Automatic: true, LacksImage: true}

		if got := condition.Of(f).Status; got != want {
			t.Errorf("with a node that is %s, the status is %s, want %s", state, got, want)
		}
	}
}

func TestI24TheFirstBlockerGivesTheStatusAndTheNextCommand(t *testing.T) {
	t.Parallel()
	const resume, rotate = "provision resume --cluster prod", "provision cluster rotate prod"
	const powerOn = "provision bmc power on --cluster prod --node n1"
	type summary struct {
		Status api.ConditionStatus
		Codes  []string
		Next   string
	}
	for name, tt := range map[string]struct {
		change func(*condition.Facts)
		want   summary
	}{
		"nothing":                  {func(*condition.Facts) {}, summary{Status: api.ConditionReady}},
		"no probe":                 {func(f *condition.Facts) { f.Health = api.ClusterHealth{} }, summary{Status: api.ConditionUnknown}},
		"an old comparison":        {func(f *condition.Facts) { f.Now = f.Now.Add(24 * time.Hour) }, summary{Status: api.ConditionUnknown}},
		"a newer inventory":        {func(f *condition.Facts) { f.Inventory.Loaded = time.Now().Add(time.Second) }, summary{Status: api.ConditionUnknown}},
		"a node was not compared":  {func(f *condition.Facts) { f.Comparison.Unknown = []string{"n1"} }, summary{Status: api.ConditionUnknown}},
		"a job ended before nodes": {func(f *condition.Facts) { f.Rollout = api.UpgradeInfo{ID: "u2", Started: time.Now()} }, summary{Status: api.ConditionReady}},
		"a repair that has begun since the probe": {
			func(f *condition.Facts) {
				f.Health.Findings = []api.HealthIssue{{Node: "n1", Status: api.ClusterUnhealthy}}
				f.Rollout = api.UpgradeInfo{Active: true, Nodes: []api.UpgradeNode{{Node: "n1", State: "Rebooting", Since: f.Now.Add(time.Second)}}}
			},
			summary{Status: api.ConditionProgressing},
		},
		"a cordoned node with a reverted config": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{ID: "u1", Software: "config", Finished: f.Now, Withdrawn: true}
				f.Rollout.Nodes = []api.UpgradeNode{{Node: "n1", State: "Verifying", Cordoned: true, Since: f.Now}}
			},
			summary{api.ConditionDegraded, []string{api.BlockerCordoned}, "provision config apply --cluster prod"},
		},
		"a running job's cordon": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{Active: true, Nodes: []api.UpgradeNode{{Node: "n1", Cordoned: true}}}
			},
			summary{Status: api.ConditionProgressing},
		},
		"a cordon that Kubernetes no longer has": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{Finished: time.Now(), Nodes: []api.UpgradeNode{{Node: "n1", Cordoned: true}}}
			},
			summary{Status: api.ConditionReady},
		},
		"a failed node": {failed, summary{api.ConditionSuspended, []string{api.BlockerRolloutFailed, api.BlockerCordoned}, resume}},
		"a failed node and a rejected commit": {
			func(f *condition.Facts) {
				failed(f)
				f.Inventory.Refused = &api.Refusal{Generation: "bbbbbbbbbbbbbbbb", Reason: "invalid"}
			},
			summary{api.ConditionBlocked, []string{api.BlockerRejected, api.BlockerRolloutFailed, api.BlockerCordoned}, "git pull --rebase && git revert --no-edit --no-merges aaaaaaaaaaaa..bbbbbbbbbbbb && git push"},
		},
		"a failed manifest step": {
			func(f *condition.Facts) {
				failed(f)
				f.Rollout.Software = "config"
				f.Rollout.Nodes[0] = api.UpgradeNode{Node: "n1", State: "Failed", Message: "manifests not applied"}
				f.Record.Started = &record.StartedRollout{Run: "u1", Commits: "a..b"}
			},
			summary{api.ConditionSuspended, []string{api.BlockerRolloutFailed}, "git pull --rebase && git revert --no-edit --no-merges a..b && git push"},
		},
		"a commit that the daemon cannot decrypt": {
			func(f *condition.Facts) {
				noKey := inventory.Finding{Severity: inventory.Error, Rule: inventory.RuleConfigSecret}
				f.Inventory.Refused = &api.Refusal{Generation: "bbbbbbbbbbbbbbbb", Reason: "invalid", Findings: inventory.Findings{noKey}}
			},
			summary{api.ConditionBlocked, []string{api.BlockerRejected}, "provision reload"},
		},
		"a rack that is off": {
			func(f *condition.Facts) {
				for _, name := range []string{"n1", "n2", "n3"} {
					f.Nodes = append(f.Nodes, api.NodeStatus{Node: name, Health: api.NodeHealth{Status: lifecycle.Down, Reason: "PoweredOff", Member: true, Power: "Off"}})
					f.Health.Findings = append(f.Health.Findings, api.HealthIssue{Node: name, Status: api.ClusterUnhealthy})
				}
			},
			summary{api.ConditionUnhealthy, []string{api.BlockerUnhealthy}, "provision bmc power on --cluster prod --node 'n[1-3]'"},
		},
		"a failed upgrade whose node is off": {
			func(f *condition.Facts) {
				failed(f)
				f.Nodes = []api.NodeStatus{{Node: "n1", Health: api.NodeHealth{Status: lifecycle.Down, Reason: "PoweredOff", Member: true, Power: "Off"}}}
			},
			summary{api.ConditionUnhealthy, []string{api.BlockerUnhealthy, api.BlockerRolloutFailed, api.BlockerCordoned}, powerOn},
		},
		"a command that has never seen the cluster": {
			func(f *condition.Facts) {
				unseen := api.NodeHealth{Reason: "NeverSeen", Machine: api.MachineFacts{BMC: "bmc-n1"}}
				*f = condition.Facts{Cluster: "prod", IsOfCommand: true, Nodes: []api.NodeStatus{{Node: "n1", Health: unseen}}}
			},
			summary{api.ConditionUnknown, []string{api.BlockerUnhealthy}, powerOn},
		},
		"an obstacle from before a node has recovered": {
			func(f *condition.Facts) {
				needs(api.Rollout{Findings: []api.Obstacle{{Code: "unreachable"}}})(f)
				f.Recovered = f.Now.Add(time.Second)
			},
			summary{Status: api.ConditionUnknown},
		},
		"a git server that is down, beside a failed rollout": {
			func(f *condition.Facts) {
				failed(f)
				f.Inventory.Refused = &api.Refusal{Reason: "unreachable"}
			},
			summary{api.ConditionSuspended, []string{api.BlockerRolloutFailed, api.BlockerRejected, api.BlockerCordoned}, resume},
		},
		"the first pass of a rotation": {needs(api.Rollout{RotationPass: "accept"}), summary{api.ConditionOutOfSync, []string{api.BlockerOutOfSync}, rotate}},
		"an unsigned commit": {
			func(f *condition.Facts) {
				f.Inventory.Refused = &api.Refusal{Generation: "bbbbbbbbbbbbbbbb", Reason: "unsigned"}
			},
			summary{api.ConditionBlocked, []string{api.BlockerRejected}, "provision reload"},
		},
		"between the passes of a rotation": {
			func(f *condition.Facts) {
				needs(api.Rollout{})(f)
				f.Rotation = &record.Rotation{Pass: "accept", Done: true}
			},
			summary{api.ConditionDegraded, []string{api.BlockerRotation, api.BlockerOutOfSync}, rotate},
		},
		"a running pass": {
			func(f *condition.Facts) {
				f.Rollout, f.Rotation = api.UpgradeInfo{Active: true, Software: "config"}, &record.Rotation{Pass: "use"}
			},
			summary{Status: api.ConditionProgressing},
		},
		"a failed pass": {
			func(f *condition.Facts) {
				failed(f)
				f.Rollout.Software, f.Rotation = "config", &record.Rotation{Pass: "use"}
			},
			summary{api.ConditionSuspended, []string{api.BlockerRolloutFailed, api.BlockerRotation, api.BlockerCordoned}, rotate},
		},
		"a failed upgrade during a rotation": {
			func(f *condition.Facts) {
				failed(f)
				f.Rotation = &record.Rotation{Pass: "use"}
			},
			summary{api.ConditionSuspended, []string{api.BlockerRolloutFailed, api.BlockerRotation, api.BlockerCordoned}, resume},
		},
		"a node that nothing installs": {
			lacks(backlog.Node{Presence: backlog.Absent}),
			summary{api.ConditionOutOfSync, []string{api.BlockerOutOfSync}, "provision install --cluster prod --node n1"},
		},
		"a node that the daemon installs": {lacks(backlog.Node{IsRequested: true}), summary{Status: api.ConditionProgressing}},
		"a node that has not been probed": {lacks(backlog.Node{}), summary{Status: api.ConditionUnknown}},
		"a removed node with its file": {
			lacks(backlog.Node{Presence: backlog.Absent, IsRemoved: true, File: "nodes/prod/n1.yaml"}),
			summary{api.ConditionOutOfSync, []string{api.BlockerOutOfSync}, "git pull --rebase && git rm nodes/prod/n1.yaml && git commit -m 'Remove n1' && git push"},
		},
		"a rollout that leaves out another node": {
			needs(api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "held", Nodes: []string{"n2"}, LeavesOut: true}}}),
			summary{Status: api.ConditionProgressing},
		},
		"a rollout that leaves out its last node": {
			needs(api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "held", Nodes: []string{"n1"}, LeavesOut: true}}}),
			summary{api.ConditionOutOfSync, []string{api.BlockerOutOfSync}, "provision release n1 --cluster prod"},
		},
		"an automatic rollout": {needs(api.Rollout{Automatic: true}), summary{Status: api.ConditionProgressing}},
		"a canary version": {
			needs(api.Rollout{Selection: "n1"}), summary{api.ConditionOutOfSync, []string{api.BlockerOutOfSync}, "provision upgrade --cluster prod --node n1 --stops"},
		},
		"a breaking change": {
			needs(api.Rollout{Kind: "config", Findings: []api.Obstacle{{Code: "config-breaking"}}}),
			summary{api.ConditionBlocked, []string{api.BlockerRolloutBlocked}, "provision config diff --cluster prod"},
		},
		"a hook blocks the daemon's unfinished rollout": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{ID: "u1", Nodes: []api.UpgradeNode{{Node: "n1"}}, Waits: "a retry", Blocked: "a hook failed"}
			},
			summary{api.ConditionBlocked, []string{api.BlockerRolloutBlocked}, "provision resume --cluster prod"},
		},
		"a version without an installer": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{Waits: "a retry", Blocked: "no image", Obstacles: []api.Obstacle{{Code: "image-not-found"}}}
				f.Record.Started = &record.StartedRollout{Automatic: true, Commits: "a..b"}
			},
			summary{api.ConditionBlocked, []string{api.BlockerRolloutBlocked}, "git pull --rebase && git revert --no-edit --no-merges a..b && git push"},
		},
		"a commit after the version without an installer": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{Waits: "a retry", Blocked: "no image", Obstacles: []api.Obstacle{{Code: "image-not-found"}}}
				f.Inventory.Loaded = f.Comparison.Time.Add(time.Second)
			},
			summary{Status: api.ConditionUnknown},
		},
		"a comparison after the revert of the version without an installer": {
			func(f *condition.Facts) {
				f.Rollout = api.UpgradeInfo{Waits: "a retry", Blocked: "no image", Obstacles: []api.Obstacle{{Code: "image-not-found"}}}
				f.Record.Started = &record.StartedRollout{Automatic: true, LacksImage: true}
			},
			summary{Status: api.ConditionReady},
		},
		"a downgrade": {
			needs(api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "downgrade"}}}),
			summary{api.ConditionBlocked, []string{api.BlockerRolloutBlocked}, "provision upgrade --cluster prod --stops --downgrade"},
		},
	} {
		f := ready()
		tt.change(&f)
		c := condition.Of(f)
		got := summary{Status: c.Status, Next: c.Next}
		for _, b := range c.Blockers {
			got.Codes = append(got.Codes, b.Code)
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestI26AStoppedRolloutThatTheDaemonCannotEndSaysWhy(t *testing.T) {
	t.Parallel()

	f := ready()
	needs(api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "upgrade-unfinished"}}})(&f)
	f.Rollout = api.UpgradeInfo{ID: "u1", Stopped: "it was interrupted", Nodes: []api.UpgradeNode{{Node: "n1"}}}
	f.CleanupError = "n1 has an installation that it has not booted"

	c := condition.Of(f)
	if c.Blockers[0].Hint != f.CleanupError || c.Work[0].Reason != backlog.ReasonOtherJob {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI24AFailingEtcdMemberIsOnlyToBeReinstalledWhileTheOthersAreHealthy(t *testing.T) {
	t.Parallel()

	for other, isOffered := range map[lifecycle.Health]bool{lifecycle.Healthy: true, lifecycle.Degraded: false} {
		f := ready()
		f.Health.Quorum = api.QuorumHeld
		f.Health.Findings = []api.HealthIssue{{Code: "not-running", Subject: "etcd", Node: "n1", Status: api.ClusterUnhealthy}}

		machine := api.MachineFacts{ControlPlane: true, Install: true, BMC: "bmc"}
		for name, status := range map[string]lifecycle.Health{"n1": lifecycle.Degraded, "n2": other, "n3": lifecycle.Healthy} {
			f.Nodes = append(f.Nodes, api.NodeStatus{Node: name, Health: api.NodeHealth{Status: status, Member: true, Machine: machine}})
		}

		if b := condition.Of(f).Blockers[0]; (len(b.Instead) == 1) != isOffered {
			t.Errorf("beside a node that is %s, the blocker is %+v", other, b)
		}
	}
}
