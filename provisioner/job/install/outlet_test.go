package install

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

var (
	upAndProven   = outcome{State: lifecycle.Maintenance, Proven: true}
	upAndUnproven = outcome{State: lifecycle.Maintenance}
	neverCame     = outcome{State: lifecycle.Failed, Cause: api.CauseNotSwitchedOn}
)

// expect installs the first nodes, and compares the outcomes of all, and the commands in any order.
func (r *rack) expect(nodes int, commands string, want ...outcome) {
	r.t.Helper()
	got, executed := r.install(nodes)
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("outcomes (-want +got):\n%s", diff)
	}
	slices.Sort(executed)
	if all := strings.Join(executed, ", "); all != commands {
		r.t.Errorf("the commands are %q, want %q", all, commands)
	}
}

func TestUnprovenOutletsTakeTurnsAndProvenOnesDoNot(t *testing.T) {
	t.Parallel()
	inRack(t, 3, func(t *testing.T, r *rack) {
		spread := func() time.Duration {
			ons := r.deeds("", didOn)
			return ons[len(ons)-1].at.Sub(ons[len(ons)-3].at)
		}
		r.expect(3, "on 1, on 2, on 3", upAndProven, upAndProven, upAndProven)
		if spread() < 20*time.Second || r.timesAsked() != 0 {
			t.Errorf("they were switched on within %s, and a person was asked %d times", spread(), r.timesAsked())
		}
		for i := range 3 {
			r.hang(i)
		}
		time.Sleep(time.Hour)
		r.expect(3, "off 1, off 2, off 3, on 1, on 2, on 3", upAndProven, upAndProven, upAndProven)
		if spread() > time.Second {
			t.Errorf("proven outlets were switched on within %s", spread())
		}
	})
}

func TestI1SwappedOutletsHoldBothNodesAndNoOther(t *testing.T) {
	t.Parallel()
	inRack(t, 3, func(t *testing.T, r *rack) {
		r.swap()
		got, commands := r.install(3)
		for i, o := range got[:2] {
			if o.State != lifecycle.Held || !o.Held || o.Proven {
				t.Errorf("node %d: %+v", i+1, o)
			}
		}
		if got[2] != upAndProven || len(commands) != 2 || len(r.deeds("", didServe)) != 1 {
			t.Errorf("node 3 is %+v after %v and %d scripts", got[2], commands, len(r.deeds("", didServe)))
		}
	})
}

func TestI1TheWrongMachineIsHeldAlthoughItIsNotInTheRun(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(_ *testing.T, r *rack) {
		r.swap()
		r.expect(1, "on 1", outcome{State: lifecycle.Held, Cause: api.CauseIdentity, Held: true}, outcome{Held: true})
	})
}

func TestI14AnUnprovenOutletThatIsOnIsLeftToAPerson(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(t *testing.T, r *rack) {
		r.swap()
		other := r.w.machines[1]
		r.on[0], other.on, other.configured, other.talos = true, true, true, configuredNow
		r.expect(1, "", neverCame, outcome{})
		if r.timesAsked() != 1 || !other.on {
			t.Errorf("a person was asked %d times, and the other machine is on: %t", r.timesAsked(), other.on)
		}
	})
}

func TestAMachineThatRebootsMeanwhileIsNotTheWrongOne(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(_ *testing.T, r *rack) {
		r.on[1], r.w.machines[1].on, r.w.machines[1].post = true, true, time.Second
		time.AfterFunc(time.Second, func() { r.w.reboot(r.w.machines[1], true) })
		r.expect(1, "on 1", upAndUnproven, outcome{})
	})
}

func TestI14ASlowerMachineOnTheSameOutletTakesTheProofBack(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(_ *testing.T, r *rack) {
		r.onEvent = func(e store.Event) {
			if e.Node == "node-1" && lifecycle.State(e.State) == lifecycle.PowerCycled {
				c, _ := r.w.controller()
				time.AfterFunc(time.Second, func() { scriptFor(c, r.lab, r.w.machines[1].facts) })
			}
		}
		r.expect(1, "on 1", upAndUnproven, outcome{})
		if known, err := machines.At(r.state, r.nodes[0]); err != nil || known.OutletOwner == nil || known.OutletOwner.Node != "node-2" {
			r.t.Errorf("the outlet protects %+v: %v", known.OutletOwner, err)
		}
	})
}

func TestI11AProofOutlastsAnEditAndProtectsItsMachine(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(t *testing.T, r *rack) {
		r.expect(1, "on 1", upAndProven, outcome{})
		r.hang(0)
		r.nodes[0].Power, r.nodes[1].Power = atOutlet(2), atOutlet(1)
		r.on[0], r.on[1] = false, true
		r.expect(1, "", outcome{State: lifecycle.Failed, Cause: api.CauseNotSwitchedOn, Proven: true}, outcome{})
		if err := machines.Hold(r.state, r.nodes[0], store.Hold{By: "test", Since: time.Now()}); err != nil {
			t.Fatal(err)
		}
		if got, commands := r.install(2); got[1].Cause != api.CauseHeld || commands != nil {
			t.Errorf("node 2 is %+v after %v", got[1], commands)
		}
	})
}

// The person cycles outlet 1, which feeds the machine of node 2, while the run waits for outlet 2.
func TestI14AMachineThatAPersonMayHaveStartedProvesNothing(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(_ *testing.T, r *rack) {
		r.swap()
		r.on[0], r.w.machines[0].dead = true, true
		time.AfterFunc(time.Minute, func() {
			r.change(func() {
				r.feeds[0].launched = true
				r.w.pressButton(r.feeds[0])
			})
		})
		r.expect(2, "on 2", neverCame, upAndUnproven)
	})
}

func TestI14AProofEndsWithEvidenceToTheContrary(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change   func(*rack)
		commands string
		want     outcome
	}{
		"its outlet is off while it runs": {func(r *rack) { r.on[0] = false }, "", upAndUnproven},
		"it stays away after a power cycle": {func(r *rack) {
			r.w.powerDown(r.w.machines[0])
			r.w.machines[0].dead = true
		}, "off 1, on 1", neverCame},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inRack(t, 2, func(_ *testing.T, r *rack) {
				r.expect(1, "on 1", upAndProven, outcome{})
				r.change(func() { tt.change(r) })
				r.expect(1, tt.commands, tt.want, outcome{})
			})
		})
	}
}

func TestI14AProofDoesNotCoverAnotherCommand(t *testing.T) {
	t.Parallel()
	inRack(t, 1, func(t *testing.T, r *rack) {
		r.expect(1, "on 1", upAndProven)
		r.hang(0)
		r.driver.Off = append(r.driver.Off, "other-pdu")
		if _, commands := r.install(1); commands != nil || r.timesAsked() != 1 {
			t.Errorf("the commands are %v, and a person was asked %d times", commands, r.timesAsked())
		}
	})
}

func TestI11AProofFollowsARenamedMachine(t *testing.T) {
	t.Parallel()
	inRack(t, 1, func(_ *testing.T, r *rack) {
		r.expect(1, "on 1", upAndProven)
		r.hang(0)
		r.nodes[0].Name = "renamed"
		r.expect(1, "off 1, on 1", upAndProven)
	})
}

func TestI7AnOutletIsCycledNoMoreOftenThanTheBudgetAllows(t *testing.T) {
	t.Parallel()
	inRack(t, 1, func(t *testing.T, r *rack) {
		r.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.PowerCycled && e.Previous != e.State {
				r.hang(0)
			}
		}
		r.expect(1, "off 1, off 1, on 1, on 1, on 1", outcome{State: lifecycle.Failed, Cause: api.CauseNoDHCP, Proven: true})
		if ons := r.deeds("", didOn); ons[2].at.Sub(ons[1].at) < r.budgets.MinRebootInterval {
			t.Errorf("it was switched on at %s and %s", ons[1].at, ons[2].at)
		}
	})
}

func TestI10OutletsKeepThePowerWindow(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(t *testing.T, r *rack) {
		r.driver.Off, r.driver.Status, r.power = nil, nil, power.Limits{Parallel: 1, Window: 3 * time.Minute}
		r.expect(2, "on 1, on 2", upAndUnproven, upAndUnproven)
		if ons := r.deeds("", didOn); ons[1].at.Sub(ons[0].at) < 3*time.Minute {
			t.Errorf("they were switched on at %s and %s", ons[0].at, ons[1].at)
		}
	})
}

func TestI6AndI12AFailingCommandCutsNothing(t *testing.T) {
	t.Parallel()
	for _, broken := range []string{"status", "netboot", "off"} {
		inRack(t, 1, func(_ *testing.T, r *rack) {
			r.driver.NetworkBoot = []string{"netboot", "{outlet}"}
			r.expect(1, "netboot 1, on 1", upAndProven)
			r.hang(0)
			r.broken = broken
			r.expect(1, map[string]string{"off": "netboot 1"}[broken], outcome{State: lifecycle.Failed, Cause: api.CausePowerDriver, Proven: true})
		})
	}
}

func TestI14TheDaemonSwitchesNoOutletByItself(t *testing.T) {
	t.Parallel()
	inRack(t, 1, func(t *testing.T, r *rack) {
		request := r.request("a")
		request.Automatic, request.InstallPoweredOn = true, true
		if r.ends(r.open(), request, lifecycle.Held, api.CauseNoBMC, 0); r.commands != nil {
			t.Errorf("the commands are %v", r.commands)
		}
	})
}

func TestI8ARunWithAnOutletGoesOnAfterEveryKill(t *testing.T) {
	t.Parallel()
	for _, at := range []lifecycle.State{lifecycle.Identified, lifecycle.Armed, lifecycle.PowerCycled, lifecycle.Booting} {
		inRack(t, 1, func(t *testing.T, r *rack) {
			killed := false
			r.onRecord = func(write func() error, record store.Node) error {
				if err := write(); err != nil || killed || lifecycle.State(record.State) != at {
					return err
				}
				killed = true
				r.kill()
				return errKilled
			}
			_, _ = r.run(r.open(), r.request("a"))
			got, commands := r.install(1)
			if attempts := r.record("a/node-1").Attempts; got[0].State != lifecycle.Maintenance || len(commands) != 1 || attempts != 1 {
				t.Errorf("killed in %s: it is %+v after %v and %d attempts", at, got[0], commands, attempts)
			}
		})
	}
}

// The machine of node 2 still boots from outlet 1 when the next process switches on outlet 2.
func TestI8AKillLeadsToNoFalseProof(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(t *testing.T, r *rack) {
		r.swap()
		r.w.machines[0].dead = true
		first := r.request("a")
		first.Selected = first.Selected[:1]
		time.AfterFunc(5*time.Second, r.kill)
		_, _ = r.run(r.open(), first)
		r.nodes[0], r.nodes[1] = r.nodes[1], r.nodes[0]
		if got, commands := r.install(1); got[0] != upAndUnproven || len(commands) != 2 {
			t.Errorf("node 2 is %+v after %v", got[0], commands)
		}
	})
}

func TestI2AHungInstallationIsCutOnlyIfItIsNamed(t *testing.T) {
	t.Parallel()
	inRack(t, 1, func(t *testing.T, r *rack) {
		r.expect(1, "on 1", upAndProven)
		m := r.w.machines[0]
		r.change(func() { m.configured, m.talos = true, configuredNow })
		r.install(1) // the state learns of the installation
		r.hang(0)
		r.expect(1, "", outcome{State: lifecycle.Held, Cause: api.CauseConfigured, Proven: true})

		r.close()
		named := r.request("a")
		named.Reinstall["a/node-1"] = true
		r.ends(r.open(), named, lifecycle.Maintenance, "", 3)
		if want := []string{"off 1", "on 1"}; !slices.Equal(r.commands, want) || len(r.deeds("", didWipe)) != 1 {
			t.Errorf("it was wiped %d times after %v", len(r.deeds("", didWipe)), r.commands)
		}
	})
}

func TestI16APlanSaysWhetherAnOutletIsCut(t *testing.T) {
	t.Parallel()
	inRack(t, 2, func(t *testing.T, r *rack) {
		r.expect(1, "on 1", upAndProven, outcome{})
		r.hang(0)
		r.broken = "status"
		c, _ := r.w.controller()
		plan, err := c.Plan(t.Context(), r.request("a"))
		if err != nil {
			t.Fatal(err)
		}
		want := []*api.PlanOutlet{{Name: "pdu outlet=1", Cuts: true}, {Name: "pdu outlet=2"}}
		if diff := cmp.Diff(want, []*api.PlanOutlet{plan.Nodes[0].Outlet, plan.Nodes[1].Outlet}); diff != "" {
			t.Error(diff)
		}
		shown := plan.Digest()
		if plan.Nodes[1].Outlet.Cuts = true; plan.Digest() == shown {
			t.Error("the approval of the plan would cover another cut")
		}
	})
}

func TestI14AMachineThatRunsWhileItsOutletIsOffProvesNothing(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		does     func(*rack, *machine)
		commands string
		want     outcome
	}{
		"it requests a script": {func(r *rack, m *machine) {
			c, _ := r.w.controller()
			scriptFor(c, r.lab, m.facts)
		}, "on 1", upAndUnproven},
		"its Talos responds": {func(r *rack, m *machine) {
			r.change(func() { m.on = true; m.upNow() })
		}, "", outcome{State: lifecycle.Held, Cause: api.CauseIdentity}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inRack(t, 1, func(_ *testing.T, r *rack) {
				r.onEvent = func(e store.Event) {
					if lifecycle.State(e.State) == lifecycle.Identified {
						tt.does(r, r.w.machines[0])
					}
				}
				r.expect(1, tt.commands, tt.want)
			})
		})
	}
}
