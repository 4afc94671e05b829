package install

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// configured lets a machine run a config of another person.
func (m *machine) configuredNow() {
	m.on, m.configured, m.talos, m.ready = true, true, configuredNow, true
}

// planned returns what a run over cluster a would do with its first node, and carries it out.
func (l *lab) planned(t *testing.T) PlanNode {
	t.Helper()
	c := l.open()
	defer l.close()
	plan, err := c.Plan(t.Context(), l.request("a"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Run(t.Context(), plan); err != nil {
		t.Fatal(err)
	}
	return plan.Nodes[0]
}

// I11: A run found a configured Talos that somebody else had installed. Later the machine has
// another name, and is silent at another address. It is still left alone.
func TestI11AMachineThatWasFoundConfiguredIsLeftAloneUnderEveryName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		l.w.machines[0].configuredNow()
		if p := l.planned(t); p.Action != api.ActionHold || p.Cause != api.CauseConfigured {
			t.Errorf("where it answers it is planned %s: %s", p.Action, p.Reason)
		}
		l.nodes[0].Name, l.nodes[0].IP = "crane-1", "10.0.2.1"
		if p := l.planned(t); p.Action != api.ActionHold || p.Cause != api.CauseConfigured || p.Was != "a/node-1" {
			t.Errorf("renamed and silent it is planned %s, was %q: %s", p.Action, p.Was, p.Reason)
		}
		if touched := l.deeds("", didArm, didOff, didOn); len(touched) != 0 {
			t.Errorf("it was touched %d times", len(touched))
		}
	})
}

// I2: A node without a static address was brought up, and then somebody gave it a config that this
// program does not know. It is found at its address from DHCP, even if its former name belongs to
// another machine by then.
func TestI2AConfiguredNodeWithoutAStaticAddressIsNotTouched(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(nodes []inventory.Node){
		"as it was":              func([]inventory.Node) {},
		"its name was taken":     func(nodes []inventory.Node) { nodes[0].Name, nodes[1].Name = "crane-1", "node-1" },
		"swapped with a sibling": func(nodes []inventory.Node) { nodes[0].Name, nodes[1].Name = "node-2", "node-1" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				leased := nodeOf("a", 1)
				leased.IP = ""
				l := newLab(t, 1, leased, nodeOf("a", 2))
				if p := l.planned(t); p.Action != api.ActionInstall {
					t.Fatalf("it is planned %s: %s", p.Action, p.Reason)
				}
				l.w.machines[0].configuredNow()
				edit(l.nodes)
				for range 2 {
					if p := l.planned(t); p.Action != api.ActionSkip && p.Action != api.ActionHold {
						t.Errorf("configured it is planned %s: %s", p.Action, p.Reason)
					}
				}
				if ons := l.deeds("a/node-1", didOn); len(ons) != 1 {
					t.Errorf("it was switched on %d times, want once", len(ons))
				}
			})
		})
	}
}

// I10: A machine that was powered on under another name counts for its rack, also after a restart.
func TestI10ARenamedMachineCountsForItsRack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
		l.power = power.Limits{Parallel: 2, Window: 30 * time.Minute, PerRack: 1, RackLabel: "rack"}
		for i := range l.nodes {
			l.nodes[i].Labels = map[string]string{"rack": "r1"}
		}
		l.nodes[1].Install = false
		l.planned(t)
		l.nodes[0].Name, l.nodes[1].Install = "crane-1", true
		l.planned(t)
		ons := l.deeds("", didOn)
		if len(ons) != 2 || ons[1].at.Sub(ons[0].at) < l.power.Window-latency {
			t.Errorf("its rack had %d power-ons, want two in two windows", len(ons))
		}
	})
}

// I7, I11: The file of a machine that never boots is edited while no controller runs. The attempts
// that it has used still count.
func TestI7AttemptsFollowAMachine(t *testing.T) {
	t.Parallel()
	for name, edits := range map[string][]func(nodes []inventory.Node){
		"to another cluster": {func(nodes []inventory.Node) { nodes[0].Cluster = "b" }},
		"back after another had its name": {
			func(nodes []inventory.Node) { nodes[0].Cluster, nodes[1].Name = "aside", "node-1" },
			func(nodes []inventory.Node) { nodes[0].Cluster, nodes[1].Name = "a", "node-2" },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
				l.w.machines[0].dead, l.w.machines[1].dead = true, true
				killed := 0
				l.onEvent = func(e store.Event) {
					// First when the first machine has used all its attempts, then as soon as the other continues.
					if lifecycle.State(e.State) == lifecycle.PowerCycled && len(l.deeds("a/node-1", didOn)) == l.budgets.Attempts && killed < len(edits) {
						killed++
						l.kill()
					}
				}
				for _, edit := range edits {
					if _, err := l.run(l.open(), l.request("a")); err == nil {
						t.Fatal("the controller was not killed")
					}
					edit(l.nodes)
				}
				if _, err := l.run(l.open(), l.request(l.nodes[0].Cluster)); err != nil {
					t.Fatal(err)
				}
				// A run that continues may ask for the power-on of a machine that is on.
				if ons := len(slices.DeleteFunc(l.deeds("a/node-1", didOn), func(e entry) bool { return !e.changed })); ons != l.budgets.Attempts {
					t.Errorf("it was switched on %d times, with a budget of %d", ons, l.budgets.Attempts)
				}
				l.close()
			})
		})
	}
}
