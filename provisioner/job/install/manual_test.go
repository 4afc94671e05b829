package install

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// handLab runs a test in fake time, with one machine that has no BMC and is off.
func handLab(t *testing.T, test func(*testing.T, *lab, *machine)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, withoutBMC(nodeOf("a", 1), 1))
		defer l.close()
		l.w.calm, l.w.person, l.w.machines[0].on = true, true, false
		test(t, l, l.w.machines[0])
		l.check()
	})
}

// ends carries out a request, and checks how the first node ends and how many scripts were served so far.
func (l *lab) ends(c *Controller, r Request, state lifecycle.State, cause api.Cause, scripts int) {
	l.t.Helper()
	if _, err := l.run(c, r); err != nil {
		l.t.Fatal(err)
	}
	got := l.record(l.nodes[0].ID())
	if served := len(l.deeds("", didServe)); lifecycle.State(got.State) != state || api.Cause(got.Cause) != cause || served != scripts {
		l.t.Errorf("it is %s (%s: %s) after %d scripts, want %s (%s) after %d", got.State, got.Cause, got.Error, served, state, cause, scripts)
	}
}

func (l *lab) timesAsked() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(l.events), func(e store.Event) bool { return !e.NeedsPerson }))
}

func scriptFor(c *Controller, l *lab, facts identity.Facts) httpboot.Answer {
	return c.Direct(l.w.ctx, httpboot.Request{Facts: facts, Arch: "amd64", Platform: "efi", Source: netip.MustParseAddr("10.0.1.1")})
}

func TestI5AMachineWithoutABMCInMaintenanceNeedsNobody(t *testing.T) {
	t.Parallel()
	handLab(t, func(t *testing.T, l *lab, m *machine) {
		m.on = true
		m.upNow()
		l.ends(l.open(), l.request("a"), lifecycle.Maintenance, "", 0)
		if l.timesAsked() != 0 {
			t.Error("a person was asked")
		}
	})
}

// The file has only the serial of a chassis, whose other board is in no inventory.
func TestI3AMachineWithoutABMCGetsItsScriptOnceAndAlone(t *testing.T) {
	t.Parallel()
	handLab(t, func(t *testing.T, l *lab, m *machine) {
		l.nodes[0].MACs, l.nodes[0].Serial = nil, m.facts.Serial
		c := l.open()
		neighbour := identity.Facts{Serial: m.facts.Serial, BoardSerial: "B-other", UUID: "11111111-2222-4333-8444-555555555555"}
		var got []httpboot.Kind
		l.onEvent = func(e store.Event) {
			switch {
			case lifecycle.State(e.State) == lifecycle.PowerCycled:
				got = append(got, scriptFor(c, l, neighbour).Kind)
			case e.Message == stages[stageInitramfs].message:
				got = append(got, scriptFor(c, l, m.facts).Kind)
			}
		}
		l.ends(c, l.request("a"), lifecycle.Maintenance, "", 1)
		if want := []httpboot.Kind{httpboot.LocalBoot, httpboot.LocalBoot}; !slices.Equal(got, want) || l.timesAsked() != 1 {
			t.Errorf("the neighbour and the second boot got %v, and a person was asked %d times", got, l.timesAsked())
		}
	})
}

func TestTheWaitForAPersonEnds(t *testing.T) {
	t.Parallel()
	handLab(t, func(t *testing.T, l *lab, m *machine) {
		l.w.person = false
		c, began := l.open(), time.Now()
		l.ends(c, l.request("a"), lifecycle.Failed, api.CauseNotSwitchedOn, 0)
		if took := time.Since(began).Round(time.Minute); took != time.Hour {
			t.Errorf("it waited %s", took)
		}
		if kind := scriptFor(c, l, m.facts).Kind; kind != httpboot.LocalBoot {
			t.Errorf("afterwards it gets %s", kind)
		}
	})
}

func TestI7APersonIsAskedNoMoreOftenThanTheBudgetAllows(t *testing.T) {
	t.Parallel()
	handLab(t, func(t *testing.T, l *lab, m *machine) {
		l.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.PowerCycled && e.Previous != e.State {
				l.w.mu.Lock()
				defer l.w.mu.Unlock()
				l.w.powerDown(m)
			}
		}
		l.ends(l.open(), l.request("a"), lifecycle.Failed, api.CauseNoDHCP, 0)
		if asked := l.timesAsked(); asked != l.budgets.Attempts {
			t.Errorf("a person was asked %d times", asked)
		}
	})
}

func TestI8ARunWithoutABMCGoesOnAfterEveryKill(t *testing.T) {
	t.Parallel()
	for _, at := range []lifecycle.State{lifecycle.Identified, lifecycle.Armed, lifecycle.PowerCycled, lifecycle.Booting} {
		handLab(t, func(t *testing.T, l *lab, _ *machine) {
			killed := false
			l.onRecord = func(write func() error, r store.Node) error {
				if err := write(); err != nil || killed || lifecycle.State(r.State) != at {
					return err
				}
				killed = true
				l.kill()
				return errKilled
			}
			l.w.machines[0].launched = true // the world does not hear the event of the write that kills
			_, _ = l.run(l.open(), l.request("a"))
			if _, err := l.run(l.open(), l.request("a")); err != nil {
				t.Fatal(err)
			}
			if r := l.record("a/node-1"); lifecycle.State(r.State) != lifecycle.Maintenance || r.Attempts != 1 {
				t.Errorf("killed in %s: it is %s (%s) after %d attempts", at, r.State, r.Error, r.Attempts)
			}
		})
	}
}

func TestI14NobodyIsAskedForAMachineInDoubt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change func(*lab, *machine, *Request)
		state  lifecycle.State
		cause  api.Cause
	}{
		"its serial is shared": {func(l *lab, m *machine, r *Request) {
			other := nodeOf("b", 2)
			l.nodes[0].MACs, l.nodes[0].Serial, other.Serial = nil, m.facts.Serial, m.facts.Serial
			l.nodes, r.Selected = append(l.nodes, other), l.nodes
		}, lifecycle.Held, api.CauseIdentity},
		"no person began the run": {func(_ *lab, _ *machine, r *Request) { r.Automatic, r.InstallPoweredOn = true, true }, lifecycle.Held, api.CauseNoBMC},
		"it needs a signed image": {func(_ *lab, _ *machine, r *Request) { r.Selected[0].SecureBoot = true }, lifecycle.Failed, api.CauseNoBMC},
		"it runs, and is named": {func(_ *lab, m *machine, r *Request) {
			m.on, m.configured, m.talos, r.Reinstall["a/node-1"] = true, true, configuredNow, true
		}, lifecycle.Held, api.CauseConfigured},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			handLab(t, func(t *testing.T, l *lab, m *machine) {
				r := l.request("a")
				tt.change(l, m, &r)
				if l.ends(l.open(), r, tt.state, tt.cause, 0); l.timesAsked() != 0 {
					t.Error("a person was asked")
				}
			})
		})
	}
}

// A working machine was out of reach for the plan. It answers during the wait, and then reboots.
func TestI2AMachineThatAnswersDuringTheWaitGetsNoScript(t *testing.T) {
	t.Parallel()
	handLab(t, func(t *testing.T, l *lab, m *machine) {
		l.w.person, m.on, m.configured, m.talos, m.cut = false, true, true, configuredNow, true
		time.AfterFunc(10*time.Minute, func() {
			l.w.mu.Lock()
			defer l.w.mu.Unlock()
			m.cut = false
		})
		c := l.open()
		l.ends(c, l.request("a"), lifecycle.Held, api.CauseConfigured, 0)
		l.w.reboot(m, true)
		l.ends(c, l.request("a"), lifecycle.Held, api.CauseConfigured, 0)
		if asked := l.timesAsked(); asked != 1 {
			t.Errorf("a person was asked %d times", asked)
		}
	})
}

// The file then names a card that the BMC has never listed, so no value leads to the machine in the state.
func TestI11AForgottenBMCAddressTakesNoProtectionAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()
		m := l.w.machines[0]
		m.configured, m.talos, m.reports.MACs, l.w.calm, l.w.person = true, configuredNow, nil, true, true
		c := l.open()
		l.ends(c, l.request("a"), lifecycle.Held, api.CauseConfigured, 0)

		l.nodes = []inventory.Node{withoutBMC(l.nodes[0], 1)}
		m.bmc, m.manual, m.on, m.talos = placeOf(l.nodes[0]), true, false, nothing
		c.SetInventory(Inventory{Nodes: l.nodes})
		plan, err := c.Plan(t.Context(), l.request("a"))
		if err != nil || !strings.Contains(strings.Join(plan.Nodes[0].Warnings, " "), "10.9.0.1") {
			t.Errorf("the plan does not name the former BMC: %+v, %v", plan.Nodes, err)
		}
		l.ends(c, l.request("a"), lifecycle.Held, api.CauseConfigured, 0)

		named := l.request("a")
		named.Reinstall["a/node-1"] = true
		if l.ends(c, named, lifecycle.Maintenance, "", 2); len(l.deeds("", didWipe)) != 1 {
			t.Error("it was not wiped once")
		}
		l.check()
	})
}
