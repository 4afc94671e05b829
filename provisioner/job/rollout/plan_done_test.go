package rollout_test

import (
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnUnreadyNodeWithoutDriftIsDoneAndStillBlocksTheRun(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		spoil  func(*rollout.Machine)
		code   finding.Code
		action rollout.Action
	}{
		"not Ready":      {func(m *rollout.Machine) { m.Kubernetes.Ready = false }, finding.CodeNotReady, rollout.ActionDone},
		"not running":    {func(m *rollout.Machine) { m.Running.Ready = false }, finding.CodeNotRunning, rollout.ActionDone},
		"not registered": {func(m *rollout.Machine) { m.Kubernetes = nil }, finding.CodeNotRegistered, rollout.ActionDone},
		"with drift": {func(m *rollout.Machine) {
			m.Kubernetes.Ready, m.Drift = false, rollout.Drift{Keys: []string{"machine.sysctls"}, Live: true}
		}, finding.CodeNotReady, rollout.ActionUpgrade},
		"not compared": {func(m *rollout.Machine) {
			m.Running = talos.Running{Role: rollout.Worker, Err: errors.New("no route to host")}
		}, finding.CodeUnreachable, rollout.ActionUpgrade},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := goodSurvey(3, 1, "v1.13.9")
			tc.spoil(&s.Machines[3])
			plan := rollout.MakePlan(rollout.Options{Cluster: "prod", Software: rollout.SoftwareConfig}, s)
			if blocked := plan.Blocked(); plan.Nodes[3].Action != tc.action || len(blocked) != 1 || blocked[0].Code != tc.code {
				t.Errorf("action %s, blocked by %v; want %s and %s", plan.Nodes[3].Action, blocked, tc.action, tc.code)
			}
		})
	}
}
