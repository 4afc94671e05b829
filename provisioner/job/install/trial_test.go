package install

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// I14: Four machines are on and silent. The first two are control planes.
func TestI14OneMachineThatMayBeInUseIsTriedBeforeTheOthers(t *testing.T) {
	t.Parallel()
	installed := func(m *machine) { m.configured = true }
	dead := func(m *machine) { m.dead = true }
	for name, tt := range map[string]struct {
		machines [4]func(*machine)
		states   string
		touched  []string // in the order of their first power-off, as long as they go one at a time
	}{
		"a new rack":             {states: "[Maintenance Maintenance Maintenance Maintenance]", touched: []string{"a/node-3"}},
		"the first is installed": {machines: [4]func(*machine){2: installed}, states: "[Held Held Held Held]", touched: []string{"a/node-3"}},
		"the first does not boot": {
			machines: [4]func(*machine){2: dead}, states: "[Maintenance Maintenance Failed Maintenance]", touched: []string{"a/node-3", "a/node-4"},
		},
		"none boots": {
			machines: [4]func(*machine){dead, dead, dead, dead}, states: "[Failed Held Failed Failed]", touched: []string{"a/node-3", "a/node-4", "a/node-1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := make([]inventory.Node, 0, len(tt.machines))
				for i, role := range []string{"controlplane", "controlplane", "worker", "worker"} {
					n := nodeOf("a", i+1)
					n.Labels = map[string]string{"role": role}
					nodes = append(nodes, n)
				}
				l := newLab(t, 1, nodes...)
				l.trial = true
				for i, change := range tt.machines {
					if change != nil {
						change(l.w.machines[i])
					}
				}
				defer l.close()
				if _, err := l.run(l.open(), l.request("a")); err != nil {
					t.Fatal(err)
				}
				states := make([]string, 0, len(nodes))
				for _, n := range nodes {
					states = append(states, l.record(n.ID()).State)
				}
				if got := fmt.Sprint(states); got != tt.states {
					t.Errorf("states %s, want %s", got, tt.states)
				}
				var touched []string
				for _, e := range l.deeds("", didOff, didUp) {
					if e.what == didUp {
						break
					}
					if len(touched) == 0 || touched[len(touched)-1] != e.m.name {
						touched = append(touched, e.m.name)
					}
				}
				if diff := cmp.Diff(tt.touched, touched); diff != "" {
					t.Errorf("switched off before any was in maintenance (-want +got):\n%s", diff)
				}
			})
		})
	}
}

// I15: The plan saw a machine that was off. Somebody has put it to use since.
func TestI15AMachineThatWasSwitchedOnSinceThePlanIsHeld(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		l.trial, l.w.machines[0].on = true, false
		c := l.open()
		defer l.close()
		plan, err := c.Plan(t.Context(), l.request("a"))
		if err != nil {
			t.Fatal(err)
		}
		l.w.machines[0].on = true
		if _, err := c.Run(t.Context(), plan); err != nil {
			t.Fatal(err)
		}
		if r, touched := l.record("a/node-1"), l.deeds("", didArm, didOff); api.Cause(r.Cause) != api.CauseInUse || len(touched) > 0 {
			t.Errorf("it is %s (%s), and was touched %d times", r.State, r.Error, len(touched))
		}
	})
}

// unsureBMC cuts the power, and answers with an error.
type unsureBMC struct{ BMC }

func (b unsureBMC) PowerOff(ctx context.Context) error {
	_ = b.BMC.PowerOff(ctx)
	return bmc.ErrPowerTimeout
}

func TestI14AControlPlaneWhosePowerOffFailsCountsAsTried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := []inventory.Node{nodeOf("a", 1), nodeOf("a", 2)}
		for i := range nodes {
			nodes[i].Labels = map[string]string{"role": "controlplane"}
		}
		l := newLab(t, 1, nodes...)
		l.trial = true
		defer l.close()
		c := l.open()
		dial := c.env.opts.Dial
		c.env.opts.Dial = func(ctx context.Context, n inventory.Node) (BMC, error) {
			client, err := dial(ctx, n)
			return unsureBMC{client}, err
		}
		if _, err := l.run(c, l.request("a")); err != nil {
			t.Fatal(err)
		}
		if off, second := l.deeds("", didOff), l.record("a/node-2"); len(off) != 1 || lifecycle.State(second.State) != lifecycle.Held {
			t.Errorf("%d power-offs, and the second control plane is %s; want 1, and Held", len(off), second.State)
		}
	})
}
