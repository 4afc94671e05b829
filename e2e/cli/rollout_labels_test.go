package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestARebootIsNeverShownAsAnUpgrade(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	for _, withDaemon := range []bool{false, true} {
		if withDaemon {
			startDaemon(t, s.Fleet)
		}
		for _, command := range []string{"reboot --no-drain --yes --node node-02", "status -o wide", "describe node-02", "events"} {
			r := provision(t, append(strings.Fields(command), "--cluster", "prod", "--config", s.ConfigFile())...)
			if r.says(t, exitDone, "Rebooted"); strings.Contains(r.out, " Upgrad") || strings.Contains(r.out, "the upgrade") {
				t.Errorf("%s speaks of an upgrade:\n%s", command, r.out)
			}
		}
		s.provision("status", "-o", "json").says(t, exitDone, `"Upgraded"`)
		if done := order(eventsOf(t, s.provision("events", "-o", "json").out)); !slices.Contains(done, "node-02") {
			t.Errorf("the events have the stored state Upgraded for %v", done)
		}
	}
}
