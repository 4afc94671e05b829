package daemon

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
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
				s.events.published(store.Event{Cluster: "demo", Node: "node-1", State: string(lifecycle.Rebooting), Previous: string(lifecycle.Upgrading)})
				return nil
			}
		})
		for i := range DefaultRebootsPerDay {
			s.Apply(described(versions(fmt.Sprint(i), fmt.Sprint("v1.14.", i))))
			s.expect("within the budget", "", 1)
		}
		s.restart(described(renamed(versions("one more", "v1.14.9"))))
		s.expect("after a restart and a rename", "", 0)
		if why := s.queue.blockedUpgrades()["quay"]; !strings.Contains(why, "budgets.rebootsPerDay") {
			t.Errorf("the rollout waits for %q", why)
		}
		time.Sleep(rebootPeriod - 3*time.Hour)
		s.expect("a day after the first reboot", "", 1)
	})
}

func TestI7ARestoredStateHasTheRebootsOfItsBackup(t *testing.T) {
	t.Parallel()
	state, path := openState(t), filepath.Join(t.TempDir(), "state.db")
	must(t, state.NoteReboot("m1", time.Now(), rebootPeriod))
	var backup bytes.Buffer
	must(t, newDaemon(t, &fakeHost{state: state}).Backup(t.Context(), &backup))
	must(t, store.Restore(t.Context(), &backup, path, store.Options{}))
	restored, err := store.Open(path)
	must(t, err)
	t.Cleanup(func() { must(t, restored.Close()) })
	if times, err := restored.Reboots("m1", time.Time{}); err != nil || len(times) != 1 {
		t.Errorf("it has the reboots %v: %v", times, err)
	}
}

// The legacy API reboots at the order to install, and a daemon that dies then never publishes the state Rebooting.
func TestI7ATurnCountsOnceAndBeforeItsOrder(t *testing.T) {
	t.Parallel()
	for _, states := range [][]lifecycle.State{
		{lifecycle.Gated, lifecycle.Cordoned, lifecycle.Drained, lifecycle.Drained},
		{lifecycle.Gated, lifecycle.Cordoned, lifecycle.Drained, lifecycle.Drained, lifecycle.Upgrading, lifecycle.Rebooting, lifecycle.Rebooting},
		{lifecycle.Rebooting, lifecycle.Rebooting},
	} {
		synctest.Test(t, func(t *testing.T) {
			state, g := openState(t), versions("g1", bad)
			s := newSite(t, state, g, untilStopped)
			for i, next := range states[1:] {
				s.events.published(store.Event{Cluster: "demo", Node: "node-1", State: string(next), Previous: string(states[i])})
			}
			m, err := machines.At(state, g.Tree.Nodes[0])
			must(t, err)
			if times, err := state.Reboots(m.ID, time.Time{}); err != nil || len(times) != 1 {
				t.Errorf("after %v it has the reboots %v: %v", states, times, err)
			}
		})
	}
}
