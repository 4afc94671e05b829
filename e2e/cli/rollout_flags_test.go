package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAFlagThatContinueWouldIgnoreIsRefused(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	run := rollout.Run{ID: "run-1", Cluster: "prod", Software: rollout.SoftwareReboot, Started: time.Now().UTC(), Stopped: "interrupted", Excluded: []string{"node-01"}}
	s.withState(func(state *store.Store) error { return state.SaveUpgradeRun("prod", run) })
	for _, withDaemon := range []bool{false, true} {
		if withDaemon {
			startDaemon(t, s.Fleet)
		}
		for _, flag := range []string{"--manifests=skip", "--api=legacy", "--stops", "--install-timeout=1m", "--node=node-01"} {
			name, _, _ := strings.Cut(flag, "=")
			s.command("--continue", "--no-drain", "--yes", flag).says(t, exitUsage, name)
		}
		s.command("--continue", "--no-drain", "--dry-run", "--node=node-02", "--powercycle").says(t, exitDone, run.ID)
	}
	s.command("--abandon", "--no-drain", "--yes").says(t, exitDone, run.ID)
}
