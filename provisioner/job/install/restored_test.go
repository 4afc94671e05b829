package install

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// restored returns a lab with two installed machines, and with a backup as its state. The backup was made
// while a run powered the first one off in order to wipe it.
func restored(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
	for _, m := range l.w.machines {
		m.configured = true
	}
	var backup bytes.Buffer
	l.onEvent = func(e store.Event) {
		if e.Message == "powering off" {
			if err := l.state.Backup(&backup); err != nil {
				t.Error(err)
			}
			l.kill()
		}
	}
	r := l.request("a")
	r.Selected, r.Reinstall["a/node-1"] = r.Selected[:1], true
	_, _ = l.run(l.open(), r) // it is killed
	l.onEvent = nil
	if err := os.Remove(l.path); err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), &backup, l.path, store.Options{}); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestI15AnAutomaticRunSwitchesNothingOffForABackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := restored(t)
		defer l.close()
		r := l.request("a")
		r.Automatic, r.AllAtOnce = true, false
		if _, err := l.run(l.open(), r); err != nil {
			t.Fatal(err)
		}
		if off, record := l.deeds("", didOff), l.record("a/node-1"); len(off) != 0 || api.Cause(record.Cause) != api.CauseInUse {
			t.Errorf("%d power-offs, and the node is %s (%s); want none, and held as in use", len(off), record.State, record.Cause)
		}
	})
}

// I15: A person asks for another node, and a daemon continues that run.
func TestI15ARunForAnotherNodeDoesNotRenewTheWorkOfABackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := restored(t)
		defer l.close()
		c := l.open()
		run, resumed, err := l.state.BeginRun(store.Run{ID: "new", Cluster: "a", Daemon: true, Nodes: []string{"a/node-2"}})
		if err != nil || !resumed || !slices.Equal(run.Nodes, []string{"a/node-2"}) {
			t.Errorf("%+v, %t, %v; want the old run with only a/node-2", run, resumed, err)
		}
		if begun, err := c.BegunReinstalls(run); err != nil || len(begun) != 0 {
			t.Errorf("the run may wipe %v, %v", begun, err)
		}
	})
}

// I7, I8: A run that never ends would never give its nodes new attempts.
func TestARunEndsAlthoughItsInterruptedNodeWasInstalledByOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()
		l.w.clusters["a"] = &cluster{talosconfig: true}
		l.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.PowerCycled {
				l.kill()
			}
		}
		_, _ = l.run(l.open(), l.request("a")) // it is killed
		l.onEvent = nil
		m := l.w.machines[0]
		l.w.mu.Lock()
		m.cycle++
		m.install(installation{cluster: "a", address: m.address, version: olderVersion})
		l.w.runInstallation(m, "")
		l.w.mu.Unlock()
		summary, err := l.run(l.open(), l.request("a"))
		if err != nil || len(summary.Skipped) != 1 {
			t.Fatalf("%+v, %v; want one skipped node", summary, err)
		}
		if left, err := l.state.Unfinished(); err != nil || len(left) != 0 {
			t.Errorf("unfinished: %+v, %v", left, err)
		}
	})
}
