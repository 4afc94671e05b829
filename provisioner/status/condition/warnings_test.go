package condition_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

type factChange = func(*condition.Facts)

func warnOf(code verdict.Code, node string) factChange {
	return func(f *condition.Facts) {
		issue := api.HealthIssue{Code: string(code), Status: api.ClusterHealthy, Node: node, Text: "a fault"}
		f.Health.Findings = append(f.Health.Findings, issue)
	}
}

func move(missingMAC string) factChange {
	return func(f *condition.Facts) {
		f.Health.Moved = []api.MovedNode{{Node: "n1", Address: "10.0.0.9", IP: "10.0.0.1", MissingMAC: missingMAC}}
	}
}

func changeConfig(isAutomatic bool) factChange {
	return func(f *condition.Facts) {
		f.Comparison.Rollouts = []api.Rollout{{Kind: "config", Automatic: isAutomatic, Nodes: []api.RolloutNode{{Node: "n1"}}}}
	}
}

func putControlPlane(h api.NodeHealth) factChange {
	h.Member = true
	h.Machine.ControlPlane = true

	return func(f *condition.Facts) { f.Nodes = []api.NodeStatus{{Node: "n0", Health: h}} }
}

func TestI24WhatAJobWillNeedIsACauseWhileTheNodesWork(t *testing.T) {
	t.Parallel()

	const check = "provision cluster health prod"
	const pin = "provision inventory discover --cluster prod --node 'n[1-2]' --pin --write"

	type summary struct {
		Status api.ConditionStatus
		Causes []causes.Cause
		Next   string
	}

	deadEndpoint := warnOf(verdict.EndpointDead, "")
	refusedRollout := needs(api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: string(finding.CodeKubernetesAPI)}}})
	roll := func(f *condition.Facts) { f.Rollout.Active = true }
	commit := func(f *condition.Facts) { f.Inventory.Loaded = f.Now.Add(time.Second) }

	for name, c := range map[string]struct {
		changes []factChange
		want    summary
	}{
		"no route to Kubernetes": {[]factChange{warnOf(verdict.NoAPIRoute, "")}, summary{Status: api.ConditionReady}},
		"a dead endpoint explains a refused rollout": {
			[]factChange{deadEndpoint, refusedRollout}, summary{api.ConditionDegraded, []causes.Cause{causes.EndpointDead}, check},
		},
		"a dead endpoint follows from a control plane that is off": {
			[]factChange{deadEndpoint, putControlPlane(api.NodeHealth{Status: lifecycle.Down, Reason: "PoweredOff", Power: "Off"})},
			summary{api.ConditionUnhealthy, []causes.Cause{causes.PoweredOff}, "provision bmc power on --cluster prod --node n0"},
		},
		"a dead endpoint follows from a control plane in a job": {
			[]factChange{deadEndpoint, putControlPlane(api.NodeHealth{Status: lifecycle.Progressing}), roll},
			summary{Status: api.ConditionProgressing},
		},
		"one node has a failed volume and a rejected login": {
			[]factChange{warnOf(verdict.BMCLogin, "n1"), warnOf(verdict.VolumeFailed, "n1")},
			summary{api.ConditionDegraded, []causes.Cause{causes.VolumeFailed, causes.BMCLogin}, check},
		},
		"two BMCs have new keys": {
			[]factChange{warnOf(verdict.BMCKey, "n1"), warnOf(verdict.BMCKey, "n2")},
			summary{api.ConditionDegraded, []causes.Cause{causes.BMCKey}, pin},
		},
		"a new lease": {[]factChange{move("")}, summary{api.ConditionOutOfSync, []causes.Cause{causes.OtherAddress}, check}},
		"a patch with an old MAC": {
			[]factChange{move("0c:c4:7a:00:00:01")},
			summary{api.ConditionOutOfSync, []causes.Cause{causes.OtherAddress}, "provision config apply --cluster prod --node n1"},
		},
		"a renumbering that is not compared yet": {[]factChange{move(""), commit}, summary{Status: api.ConditionUnknown}},
		"a renumbering by the daemon":            {[]factChange{move(""), changeConfig(true)}, summary{Status: api.ConditionProgressing}},
		"a renumbering by the operator": {
			[]factChange{move(""), changeConfig(false)},
			summary{api.ConditionOutOfSync, []causes.Cause{causes.RolloutPending}, "provision config apply --cluster prod"},
		},
	} {
		f := ready()
		for _, change := range c.changes {
			change(&f)
		}

		result := condition.Of(f)

		got := summary{Status: result.Status, Next: result.Next}
		for _, b := range result.Blockers {
			got.Causes = append(got.Causes, b.Cause)
		}

		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
