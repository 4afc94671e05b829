package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

func isReadyCondition(c api.Condition) bool { return c.Status == api.ConditionReady }

func isDegradedBy(cause causes.Cause) func(api.Condition) bool {
	return func(c api.Condition) bool { return c.Status == api.ConditionDegraded && c.Blockers[0].Cause == cause }
}

var deadEndpoint = blocking[upgradeSite]{api.BlockerWarning, "the endpoint is dead", func(s upgradeSite) {
	if err := s.StopEndpoint(s.t.Context(), "prod"); err != nil {
		s.t.Fatal(err)
	}
}}

func TestADeadEndpointDegradesAHealthyClusterUntilItRespondsAgain(t *testing.T) {
	t.Parallel()

	s := probedSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne}, "")
	deadEndpoint.cause(s)

	s.verdictIs(verdict.Healthy, string(verdict.EndpointDead))

	blocker := s.awaitCause(causes.EndpointDead)
	if blocker.Code != deadEndpoint.code {
		t.Errorf("the blocker is %+v", blocker)
	}

	d := launchDaemon(t, s.Fleet)
	d.untilVerdict(api.ClusterHealthy)
	d.untilCondition("the dead endpoint", isDegradedBy(causes.EndpointDead))

	if r := s.provision("remove", "node-02", "--dry-run"); r.status != exitRefused || strings.Contains(r.out+r.err, "--kubeconfig") {
		t.Errorf("beside a daemon, a removal ends with %+v", r)
	}

	if err := s.StartEndpoint(t.Context(), "prod"); err != nil {
		t.Fatal(err)
	}

	s.runQuoted("`"+blocker.Command+"`", "health").says(t, exitDone)
	d.untilCondition("the cluster to be Ready", isReadyCondition)
}

func TestI10RepeatedCommandsSendARejectedPasswordOnceAndOnlyForASilentMember(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, PerChassis: 1})
	s.allowInstalls()
	s.provision("install", "--yes").says(t, exitDone)

	s.undergo("node-01", fleet.NewBMCPassword)
	s.undergo("node-02", fleet.NewBMCPassword, fleet.PowerLoss)
	s.awaitCause(causes.BMCLogin)

	for range 2 {
		s.provision("status")
		s.provision("cluster", "health")
	}

	if running, silent := s.machine("node-01").BMC().RefusedLogins(), s.machine("node-02").BMC().RefusedLogins(); running != 0 || silent != 1 {
		t.Errorf("the BMC of the running node has rejected %d logins, and that of the silent one %d", running, silent)
	}

	put(t, s.Fleet, "bmc-password", fleet.ChangedPassword)
	s.awaitCause(causes.PoweredOff)
}

func TestALoginThatAPlanHasSeenRejectedDegradesTheClusterUntilItsFileChanges(t *testing.T) {
	t.Parallel()

	s := probedSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, PerChassis: 1}, "")
	s.allowInstalls()

	d := launchDaemon(t, s.Fleet)
	d.untilVerdict(api.ClusterHealthy)
	d.untilCondition("the cluster to be Ready", isReadyCondition)

	s.undergo("node-01", fleet.NewBMCPassword)
	s.undergo("node-02", fleet.NewBMCPassword)
	s.provision("plan")
	d.untilCondition("the rejected login", isDegradedBy(causes.BMCLogin))

	put(t, s.Fleet, "bmc-password", fleet.ChangedPassword)
	d.untilCondition("the cluster to be Ready again", isReadyCondition)

	if got := s.machine("node-02").BMC().RefusedLogins(); got != 1 {
		t.Errorf("the BMC has rejected %d logins", got)
	}
}

func TestI24AConfigWithTheMACOfAFormerBoardIsNamedAndCorrectedAtTheNodesLease(t *testing.T) {
	t.Parallel()

	const config = "configs/prod/node-02.yaml"

	s := newPinnedSite(t)
	m := s.machine("node-02")
	old := m.Hardware.MACs[0]

	edit(t, s.Fleet, config, "interface: eth0", "deviceSelector: {hardwareAddr: '"+old+"'}")
	s.provision("config", "apply", "--yes").says(t, exitDone)

	s.provision("hold", "node-02", "--reason", "repair").says(t, exitDone)
	s.undergo("node-02", fleet.BoardSwap, fleet.NewLease)
	s.runQuoted(s.awaitCause(causes.OnHold).Hint, "--pin", "--yes").says(t, exitDone, config)
	s.provision("release", "node-02").says(t, exitDone)
	s.provision("bmc", "power", "on", "--node", "node-02", "--yes").says(t, exitDone)

	blocker := s.awaitCause(causes.OtherAddress)
	if !strings.Contains(blocker.Step.Text, config) || !strings.Contains(strings.Join(blocker.Evidence, " "), m.OtherLease().String()) {
		t.Errorf("the blocker is %+v", blocker)
	}

	edit(t, s.Fleet, config, old, m.Hardware.MACs[0])
	s.awaitCause(causes.RolloutPending)
	s.runQuoted("`"+blocker.Command+"`", "apply", "--yes").says(t, exitDone)
	s.provision("cluster", "health", "--timeout", "1m").says(t, exitDone)
}
