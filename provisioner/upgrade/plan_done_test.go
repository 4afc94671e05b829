package upgrade_test

import (
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestAnUnreadyNodeWithoutDriftIsDoneAndStillBlocksTheRun(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		spoil  func(*upgrade.Machine)
		code   upgrade.Code
		action upgrade.Action
	}{
		"not Ready":      {func(m *upgrade.Machine) { m.Kubernetes.Ready = false }, upgrade.CodeNotReady, upgrade.ActionDone},
		"not running":    {func(m *upgrade.Machine) { m.Running.Ready = false }, upgrade.CodeNotRunning, upgrade.ActionDone},
		"not registered": {func(m *upgrade.Machine) { m.Kubernetes = nil }, upgrade.CodeNotRegistered, upgrade.ActionDone},
		"with drift": {func(m *upgrade.Machine) {
			m.Kubernetes.Ready, m.Drift = false, upgrade.Drift{Keys: []string{"machine.sysctls"}, Live: true}
		}, upgrade.CodeNotReady, upgrade.ActionUpgrade},
		"not compared": {func(m *upgrade.Machine) {
			m.Running = talos.Running{Role: upgrade.Worker, Err: errors.New("no route to host")}
		}, upgrade.CodeUnreachable, upgrade.ActionUpgrade},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := goodSurvey(3, 1, "v1.13.9")
			tc.spoil(&s.Machines[3])
			plan := upgrade.MakePlan(upgrade.Options{Cluster: "prod", Software: upgrade.SoftwareConfig}, s)
			if blocked := plan.Blocked(); plan.Nodes[3].Action != tc.action || len(blocked) != 1 || blocked[0].Code != tc.code {
				t.Errorf("action %s, blocked by %v; want %s and %s", plan.Nodes[3].Action, blocked, tc.action, tc.code)
			}
		})
	}
}
