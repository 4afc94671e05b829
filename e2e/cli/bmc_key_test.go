package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
)

func newPinnedSite(t *testing.T) upgradeSite {
	t.Helper()

	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, PerChassis: 1, TimeScale: 0.01})
	s.allowInstalls()
	s.provision("inventory", "discover", "--pin", "--write").says(t, exitDone)
	s.provision("install", "--yes").says(t, exitDone)

	return s
}

// awaitCause returns the first blocker of `cluster health`, once it has a cause.
func (s upgradeSite) awaitCause(cause causes.Cause) (first api.Blocker) {
	s.t.Helper()

	s.eventually("the cause "+string(cause), func() bool {
		var report struct{ Condition api.Condition }

		output := s.provision("cluster", "health", "-o", "json").out
		if err := json.Unmarshal([]byte(output), &report); err != nil || len(report.Condition.Blockers) == 0 {
			return false
		}

		first = report.Condition.Blockers[0]

		return first.Cause == cause
	})

	return first
}

func TestANewBMCKeyBlocksNothingUntilTheBMCIsNeeded(t *testing.T) {
	t.Parallel()
	s := newPinnedSite(t)
	m := s.machine("node-02")
	old := m.BMCFingerprint()

	s.undergo("node-02", fleet.NewBMCKey)
	s.provision("cluster", "health", "--timeout", "1m").says(t, exitDone)
	s.provision("plan").says(t, exitDone)
	s.provision("install", "--yes").says(t, exitDone)

	s.undergo("node-02", fleet.PowerLoss)
	step := s.awaitCause(causes.BMCKey).Command

	for _, command := range []string{"plan", "bmc info", "doctor", "install --yes --reinstall node-02"} {
		if r := s.provision(strings.Fields(command)...); !strings.Contains(r.out+r.err, step) {
			t.Errorf("%s does not lead to `%s`:\n%s%s", command, step, r.out, r.err)
		}
	}

	s.runQuoted("`"+step+"`", "--pin", "--yes").says(t, exitDone, old, m.BMCFingerprint())
	s.awaitCause(causes.PoweredOff)
}

func TestTheStepAfterASwapTakesTheNewKeyAndTheOldMACIsNamed(t *testing.T) {
	t.Parallel()
	s := newPinnedSite(t)
	m := s.machine("node-02")
	old := m.Hardware.MACs[0]

	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "bmc:", "interface: '"+old+"'\nbmc:")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", "interface: eth0", "deviceSelector: {hardwareAddr: '"+old+"'}")
	s.provision("config", "apply", "--yes").says(t, exitDone)

	s.provision("hold", "node-02", "--reason", "repair").says(t, exitDone)
	s.undergo("node-02", fleet.BoardSwap)
	s.runQuoted(s.awaitCause(causes.OnHold).Hint, "--pin", "--yes").says(t, exitDone)
	s.provision("release", "node-02").says(t, exitDone)
	m.SetCards(fleet.Card{Name: "eth0", NoCable: true}) // otherwise the fleet's DHCP reservation gives it its address
	s.provision("bmc", "power", "on", "--node", "node-02", "--yes").says(t, exitDone)

	blocker := s.awaitCause(causes.OldMAC)
	if !strings.Contains(strings.Join(blocker.Evidence, " "), old) {
		t.Errorf("the evidence lacks %s: %q", old, blocker.Evidence)
	}

	s.undergo("node-02", fleet.PowerLoss)
	m.SetCards()
	edit(t, s.Fleet, "configs/prod/node-02.yaml", old, m.Hardware.MACs[0])
	s.runQuoted(blocker.Hint, "--reinstall", "--yes").says(t, exitDone)
	s.provision("cluster", "health", "--timeout", "1m").says(t, exitDone)
}
