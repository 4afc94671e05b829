package install

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I6: A machine that was on is powered on again after an error in its power cycle, even if an
// earlier controller had powered it off. It does not count as power cycled (I4), and gets no
// install script (I3).
func TestI6AMachineIsSwitchedOnAgainWhenItsPowerCycleFails(t *testing.T) {
	t.Parallel()
	for name, killed := range map[string]bool{"by one controller": false, "and the next one meets the error": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1))
				m := l.w.machines[0]
				l.onEvent = func(e store.Event) {
					if e.Message != "powered off" {
						return
					}
					l.w.mu.Lock()
					m.refuses = bmc.ErrOverrideNotKept
					l.w.mu.Unlock()
					if killed {
						l.kill()
					}
				}
				summary, err := l.run(l.open(), l.request("a"))
				if killed {
					l.onEvent = nil
					summary, err = l.run(l.open(), l.request("a"))
				}
				if err != nil || len(summary.Failed) != 1 || api.Cause(summary.Failed[0].Cause) != api.CauseOverrideNotKept {
					t.Errorf("%+v, %v; want it failed because of %q", summary, err, api.CauseOverrideNotKept)
				}
				time.Sleep(time.Hour) // in fake time
				l.close()
				if !m.on || len(l.deeds("", didServe)) != 0 {
					t.Errorf("on: %t, scripts served: %d", m.on, len(l.deeds("", didServe)))
				}
				l.check()
			})
		})
	}
}

// I8: The address of a node from DHCP is stored. The next run finds the node up there and does not
// power cycle it again, even if another plan held it meanwhile.
func TestI8ANodeWithoutAStaticAddressIsFoundUpByTheNextRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodeOf("a", 1)
		n.IP = ""
		l := newLab(t, 1, n)
		c := l.open()
		defer l.close()
		for _, held := range []bool{false, true, false} { // a run that holds the node stores a record of its own
			if held {
				l.hold(t, "node-1")
			}
			summary, err := l.run(c, l.request("a"))
			if err != nil || len(summary.Done)+len(summary.Held) != 1 {
				t.Fatalf("%+v, %v", summary, err)
			}
			if held {
				if _, err := l.state.RemoveHold(store.Hold{Cluster: "a", Node: "node-1"}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if ons := l.deeds("", didOn); len(ons) != 1 || l.record("a/node-1").Address != "10.0.1.1" {
			t.Errorf("%d power-ons in three runs, at %q; want one, at 10.0.1.1", len(ons), l.record("a/node-1").Address)
		}
	})
}
