package daemon

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestI7TheDaemonRebootsAMachineOnlyWithinItsBudget(t *testing.T) {
	t.Parallel()
	t.Run("with a BMC", func(t *testing.T) { exhaustBudget(t, func(g source.Generation) source.Generation { return g }) })
	t.Run("with only a serial", func(t *testing.T) {
		exhaustBudget(t, func(g source.Generation) source.Generation { return inOneChassis(g, "") })
	})
}

func exhaustBudget(t *testing.T, described func(source.Generation) source.Generation) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), described(versions("g0", good)), done)
		s.h.set(func() {
			s.h.run = func(context.Context) error {
				s.published(store.Event{Cluster: "demo", Node: "node-1", State: string(upgrade.Rebooting), Previous: string(upgrade.Upgrading)})
				return nil
			}
		})
		for i := range DefaultRebootsPerDay {
			s.Apply(described(versions(fmt.Sprint(i), fmt.Sprint("v1.14.", i))))
			s.expect("within the budget", "", 1)
		}
		s.restart(described(renamed(versions("one more", "v1.14.9"))))
		s.expect("after a restart and a rename", "", 0)
		if why := s.blockedUpgrades()["quay"]; !strings.Contains(why, "budgets.rebootsPerDay") {
			t.Errorf("the rollout waits for %q", why)
		}
		time.Sleep(rebootPeriod - 3*time.Hour)
		s.expect("a day after the first reboot", "", 1)
	})
}
