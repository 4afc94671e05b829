package install

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// offLab runs a test in fake time, with an empty state, machines that are off, and the default budgets.
func offLab(t *testing.T, nodes []inventory.Node, test func(*testing.T, *lab)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodes...)
		defer l.close()

		l.w.calm, l.w.person = true, true
		l.budgets = Budgets{}.withDefaults()
		for _, m := range l.w.machines {
			m.on = false
		}

		test(t, l)
		l.check()
	})
}

// installOlder makes all machines control planes of cluster a, with an older Talos than the inventory's.
func (l *lab) installOlder() {
	l.w.clusters["a"] = &cluster{talosconfig: true, configs: true, discovery: true}

	for i, m := range l.w.machines {
		m.controlPlane = true
		m.install(installation{cluster: "a", hostname: l.nodes[i].Name, address: m.address, controlPlane: true, version: olderVersion})
		l.w.admit(m)
	}
}

func (l *lab) requestReady() Request {
	r := l.request("a")
	r.Until = api.UntilReady

	return r
}

// wantOwnDisks checks that every machine runs its installation, and that no network boot has started one.
func (l *lab) wantOwnDisks() {
	l.t.Helper()

	l.w.mu.Lock()
	defer l.w.mu.Unlock()

	if over := l.w.counts["a boot over an installation"]; over != 0 {
		l.t.Errorf("%d network boots have started an installation", over)
	}
	for _, m := range l.w.machines {
		if m.talos != configuredNow || m.system != nil && m.version != olderVersion {
			l.t.Errorf("%s runs %q in version %q\n%s", m.name, m.talos, m.version, l.w.history(m))
		}
	}
}

func TestI31AClusterThatIsOffComesBackFromItsOwnDisks(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		change func(*inventory.Node, *machine)
		within time.Duration
	}{
		"as it is":                  {func(*inventory.Node, *machine) {}, 8 * time.Minute},
		"a BMC keeps the override":  {func(_ *inventory.Node, m *machine) { m.keepsOverride = true }, 8 * time.Minute},
		"the inventory has a zero":  {func(n *inventory.Node, _ *machine) { n.KernelArgs += " talos.halt_if_installed=0" }, 8 * time.Minute},
		"it has no static address":  {func(n *inventory.Node, m *machine) { n.IP, m.dhcp = "", true }, 8 * time.Minute},
		"a firewall drops refusals": {func(_ *inventory.Node, m *machine) { m.drops = true }, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			offLab(t, []inventory.Node{nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3)}, func(t *testing.T, l *lab) {
				for i, m := range l.w.machines {
					tt.change(&l.nodes[i], m)
				}
				l.installOlder()

				began := time.Now()
				summary, err := l.run(l.open(), l.requestReady())
				if err != nil || len(summary.Done) != 3 || time.Since(began) > tt.within {
					t.Errorf("after %s: %+v, %v", time.Since(began), summary, err)
				}

				l.wantOwnDisks()
				if r := l.record("a/node-1"); r.ConfiguredBy == "" || r.TalosVersion != olderVersion {
					t.Errorf("it is recorded with Talos %q, installed by %q", r.TalosVersion, r.ConfiguredBy)
				}
			})
		})
	}
}

func TestI2AnInstallationOfAnotherClusterRunsAgainAndIsHeld(t *testing.T) {
	t.Parallel()

	offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
		l.installOlder()
		l.w.machines[0].system.cluster = "b"
		l.w.clusters["b"] = &cluster{}

		l.ends(l.open(), l.requestReady(), lifecycle.Held, api.CauseConfigured, 1)
		l.wantOwnDisks()

		if l.record("a/node-1").ConfiguredBy == "" {
			t.Error("it is not recorded as installed")
		}
	})
}

func TestASignedImageThatCannotHaltIsEndedAtOnce(t *testing.T) {
	t.Parallel()

	offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
		m := l.w.machines[0]
		l.nodes[0].SecureBoot, m.signed = true, true
		l.installOlder()

		began := time.Now()
		l.ends(l.open(), l.requestReady(), lifecycle.Ready, "", 1)

		if took := time.Since(began); m.version != olderVersion || took > l.budgets.MinRebootInterval {
			t.Errorf("it runs %s after %s", m.version, took)
		}
	})
}

func TestAnInstallationWithoutABMCComesBackWithoutASecondVisit(t *testing.T) {
	t.Parallel()

	offLab(t, []inventory.Node{withoutBMC(nodeOf("a", 1), 1)}, func(t *testing.T, l *lab) {
		l.installOlder()

		l.ends(l.open(), l.requestReady(), lifecycle.Ready, "", 1)
		l.wantOwnDisks()

		if asked := l.timesAsked(); asked != 1 {
			t.Errorf("a person was asked %d times", asked)
		}
	})
}

func TestAnOutletRestartsAMachineThatHasHalted(t *testing.T) {
	t.Parallel()

	inRack(t, 1, func(t *testing.T, r *rack) {
		r.installOlder()

		began := time.Now()
		r.ends(r.open(), r.requestReady(), lifecycle.Ready, "", 1)
		r.wantOwnDisks()

		if took := time.Since(began); took > 2*r.budgets.BootTimeout {
			t.Errorf("it took %s", took)
		}
	})
}

func TestANewServerReachesMaintenanceHoweverSlowlyItsAPIStarts(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		settles         time.Duration
		attempts, boots int
		isCanary        bool
	}{
		{settles: 10 * time.Second, attempts: 3, boots: 1},
		{settles: 3 * time.Minute, attempts: 3, boots: 1},
		{settles: 14 * time.Minute, attempts: 3, boots: 2},
		{settles: 14 * time.Minute, attempts: 1, boots: 1},
		{settles: 14 * time.Minute, attempts: 3, boots: 1, isCanary: true},
	} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			t.Parallel()

			offLab(t, []inventory.Node{nodeOf("a", 1)}, func(_ *testing.T, l *lab) {
				m := l.w.machines[0]
				m.settles, m.otherSystem, m.on = tt.settles, true, tt.isCanary
				l.budgets.Attempts, l.trial = tt.attempts, true

				l.ends(l.open(), l.request("a"), lifecycle.Maintenance, "", tt.boots)
			})
		})
	}
}

func TestATalosWithoutAConfigOnTheDiskNeedsNoFlag(t *testing.T) {
	t.Parallel()

	for version, scripts := range map[string]int{inventoryVersion: 1, olderVersion: 2} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()

			offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
				l.w.machines[0].bareTalos = version

				l.ends(l.open(), l.request("a"), lifecycle.Maintenance, "", scripts)

				if runs := l.record("a/node-1").TalosVersion; runs != inventoryVersion {
					t.Errorf("it runs %s", runs)
				}
			})
		})
	}
}

func TestAnArgumentThatHaltsTalosIsNamed(t *testing.T) {
	t.Parallel()

	offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
		l.installOlder()
		l.w.machines[0].system.address = "10.0.9.1"
		l.w.squatters["10.0.9.1"] = &machine{} // nothing finds it there

		l.ends(l.open(), l.requestReady(), lifecycle.Failed, api.CauseKernelNeverCameUp, 2)
		l.wantOwnDisks()

		if hint := l.record("a/node-1").Hint; !strings.Contains(hint, commandline.HaltName) {
			t.Errorf("the hint is %q", hint)
		}
	})
}

func TestI8AHaltedMachineComesBackAfterAKillAtAnyWrite(t *testing.T) {
	t.Parallel()

	for at, isKilled := 1, true; isKilled; at++ {
		offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
			l.installOlder()

			writes := 0
			l.onRecord = func(write func() error, _ store.Node) error {
				err := write()
				if writes++; writes == at {
					l.kill()

					return errors.Join(err, errKilled)
				}

				return err
			}

			_, err := l.run(l.open(), l.requestReady())
			if isKilled = err != nil; isKilled {
				_, err = l.run(l.open(), l.requestReady())
			}
			if r := l.record("a/node-1"); err != nil || lifecycle.State(r.State).GivenUp() {
				t.Errorf("killed at write %d, it is %s: %s, %v", at, r.State, r.Error, err)
			}

			l.wantOwnDisks()
		})
	}
}
