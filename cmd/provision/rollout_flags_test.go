package main

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestAFlagThatContinueOrAbandonWouldIgnoreIsRefused(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	run := upgrade.Run{ID: "run-1", Cluster: "prod", Software: upgrade.SoftwareReboot, Started: time.Now().UTC(), Stopped: "interrupted", Excluded: []string{"node-01"}}
	s.withState(func(state *store.Store) error { return state.SaveUpgradeRun("prod", run) })
	for _, withDaemon := range []bool{false, true} {
		if withDaemon {
			startDaemon(t, s.Fleet)
		}
		for command, flags := range map[string][]string{
			"upgrade --continue --no-drain --yes": {"--manifests=skip", "--api=legacy", "--stops", "--install-timeout=1m", "--node=node-01"},
			"upgrade --abandon":                   {"--to=" + after, "--node=node-02"},
			"reboot --abandon":                    {"--powercycle", "--exclude=node-02"},
			"config apply --abandon":              {"--manifests=skip"},
		} {
			for _, flag := range flags {
				name, _, _ := strings.Cut(flag, "=")
				provision(t, append(strings.Fields(command), flag, "--cluster", "prod", "--config", s.ConfigFile())...).says(t, exitUsage, name)
			}
		}
		s.command("--continue", "--no-drain", "--dry-run", "--node=node-02", "--powercycle").says(t, exitDone, run.ID)
	}
	s.command("--abandon", "--yes").says(t, exitDone, run.ID)
}

func TestTheFlagsOfEachKindOfRolloutExist(t *testing.T) {
	t.Parallel()
	flags := upgradeCommand(&app{}).Flags()
	for _, kind := range rollout.Kinds {
		for _, name := range kind.Flags {
			if flags.Lookup(name) == nil {
				t.Errorf("%s has the unknown flag --%s", kind.Name, name)
			}
		}
	}
}
