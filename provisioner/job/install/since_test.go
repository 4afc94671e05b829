package install

import (
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The node comes up at another address than its ip, so that its boot seems to have failed.
func TestI13AFurtherBootOverAnInstallationAsksEtcd(t *testing.T) {
	t.Parallel()
	for name, peerDies := range map[string]bool{"etcd can spare it": false, "another member has died": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3))
				l.w.clusters["a"] = &cluster{talosconfig: true, configs: true}
				for i, m := range l.w.machines {
					m.on, m.controlPlane = true, true
					m.install(installation{cluster: "a", hostname: l.nodes[i].Name, address: m.address, controlPlane: true, version: olderVersion})
					l.w.admit(m)
					l.w.runInstallation(m, "")
				}
				l.nodes[0].IP = "10.0.2.1"
				l.onEvent = func(e store.Event) {
					if peerDies && lifecycle.State(e.State) == lifecycle.Booting {
						l.w.mu.Lock()
						defer l.w.mu.Unlock()
						l.w.powerDown(l.w.machines[1])
					}
				}
				c := l.open()
				defer l.close()
				err := c.BootOver(t.Context(), l.nodes[0])
				want := map[bool]int{false: l.budgets.Attempts, true: 1}[peerDies]
				if offs := len(l.deeds("a/node-1", didOff)); offs != want || (api.Cause(l.record("a/node-1").Cause) == api.CauseEtcd) != peerDies {
					t.Errorf("it was switched off %d times, want %d: %v", offs, want, err)
				}
			})
		})
	}
}

func TestI2AnInterruptedRunLeavesAMachineThatWasFoundInstalledSince(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		l.w.machines[0].on, l.w.machines[0].dead = false, true
		l.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.PowerCycled {
				l.kill()
			}
		}
		if _, err := l.run(l.open(), l.request("a")); err == nil {
			t.Fatal("the controller was not killed")
		}
		l.onEvent = nil
		l.open()
		known, err := l.state.Machines()
		if err != nil || len(known) != 1 {
			t.Fatalf("%d machines: %v", len(known), err)
		}
		known[0].ConfiguredBy = "an upgrade"
		if err := l.state.SaveMachines(known...); err != nil {
			t.Fatal(err)
		}
		l.close()
		if p := l.planned(t); p.Action != api.ActionHold || p.Cause != api.CauseConfigured || len(l.deeds("", didOn)) != 1 {
			t.Errorf("it is planned %s, and was switched on %d times: %s", p.Action, len(l.deeds("", didOn)), p.Reason)
		}
	})
}

// A daemon's run holds the silent node in between, which replaces the record of its reinstallation.
func TestI18DataThatOutlivedAWipeStaysWhenTheNodeIsNoLongerNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		l.w.clusters["a"] = &cluster{configs: true}
		m := l.w.machines[0]
		m.install(installation{cluster: "a", hostname: "node-1", address: m.address, version: olderVersion})
		m.addVolume(secondDisk, "ceph", talos.ForeignVolume)
		m.on, m.installDisk = false, secondDisk
		l.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.Held {
				l.kill()
			}
		}
		for _, ask := range []func(*Request){
			func(r *Request) { r.Reinstall["a/node-1"] = true },
			func(r *Request) { r.Automatic, r.AllAtOnce, m.talos = true, false, nothing },
			func(*Request) {},
		} {
			r := l.request("a")
			r.Until = api.UntilConfigured
			ask(&r)
			if _, err := l.run(l.open(), r); err == nil {
				t.Fatal("the node was not held")
			}
		}
		if last := l.events[len(l.events)-1]; m.volume("ceph") == nil || api.Cause(last.Cause) != api.CauseVolumes {
			t.Errorf("it has the volumes %v after %+v", m.volumes, last)
		}
	})
}
