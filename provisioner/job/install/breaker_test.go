package install

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// If too many nodes of a run have failed, no other node is powered on. Nodes that already boot are
// followed to their end. The others are held, and say why.
func TestTooManyFailuresStopARunBeforeTheNextPowerOn(t *testing.T) {
	t.Parallel()
	for limit, held := range map[string]int{"": 0, "1": 4, "2": 3, "3": 0, "30%": 3, "34%": 0, "100%": 0} {
		t.Run("limit "+limit, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3), nodeOf("a", 4), nodeOf("a", 5), nodeOf("a", 6))
				l.power = power.Limits{Parallel: 1, Window: 2 * time.Minute}
				turns := map[*machine]bool{}
				l.w.hook = func(what string, m *machine) {
					l.w.mu.Lock()
					defer l.w.mu.Unlock()
					if what != "arm" || turns[m] {
						return
					}
					if turns[m] = true; len(turns) == 2 || len(turns) == 3 { // the first one boots
						m.refuses = bmc.ErrOverrideNotKept
					}
				}
				request := l.request("a")
				var err error
				if request.MaxFailures, err = lifecycle.ParseShare(limit); err != nil {
					t.Fatal(err)
				}
				summary, err := l.run(l.open(), request)
				if err != nil {
					t.Fatal(err)
				}
				defer l.close()
				done := max(1, 4-held)
				failures := len(l.nodes) - done - held
				if len(summary.Done) != done || len(summary.Held) != held || len(summary.Failed) != failures || len(summary.Unfinished) != 0 {
					t.Errorf("%d done, %d held, %d failed, %d unfinished; want %d, %d, %d, 0",
						len(summary.Done), len(summary.Held), len(summary.Failed), len(summary.Unfinished), done, held, failures)
				}
				for _, r := range summary.Held {
					if api.Cause(r.Cause) != api.CauseTooManyFailures || r.Hint == "" {
						t.Errorf("%s is held because of %q, hint %q", r.Name, r.Cause, r.Hint)
					}
				}
				if ons := l.deeds("", didOn); len(ons) != done {
					t.Errorf("%d power-ons, want %d", len(ons), done)
				}
				if _, unfinished, err := l.state.UnfinishedRun("a", ""); err != nil || unfinished {
					t.Errorf("the run is unfinished: %t, %v", unfinished, err)
				}
				l.check()
			})
		})
	}
}

// Nodes that the plan refused do not count as failures, because the person who confirmed the plan
// saw them.
func TestNodesThatThePlanRefusedDoNotCountAsFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
		l.nodes[1].KernelArgs += " " + wipeArg
		request := l.request("a")
		request.MaxFailures, _ = lifecycle.ParseShare("1")
		summary, err := l.run(l.open(), request)
		if err != nil || len(summary.Done) != 1 || len(summary.Failed) != 1 {
			t.Errorf("%d done, %d failed, %v; want 1 and 1", len(summary.Done), len(summary.Failed), err)
		}
		l.close()
	})
}

// I10: The power-ons of an earlier controller count in the window of the next one, for the fleet
// and for the rack.
func TestI10ARestartedControllerCountsThePowerOnsOfTheLastWindow(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		power power.Limits
		racks [2]string
		waits bool
	}{
		"the fleet's window is full":  {power.Limits{Parallel: 1, Window: 10 * time.Minute}, [2]string{"r1", "r2"}, true},
		"the rack's window is full":   {power.Limits{Parallel: 9, Window: 10 * time.Minute, PerRack: 1, RackLabel: "rack"}, [2]string{"r1", "r1"}, true},
		"another rack has a place":    {power.Limits{Parallel: 9, Window: 10 * time.Minute, PerRack: 1, RackLabel: "rack"}, [2]string{"r1", "r2"}, false},
		"the fleet's window is wider": {power.Limits{Parallel: 2, Window: 10 * time.Minute}, [2]string{"r1", "r1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1), nodeOf("b", 2))
				l.power = tt.power
				for i := range l.nodes {
					l.nodes[i].Labels = map[string]string{"rack": tt.racks[i]}
				}
				if _, err := l.run(l.open(), l.request("a")); err != nil {
					t.Fatal(err)
				}
				l.kill()
				if _, err := l.run(l.open(), l.request("b")); err != nil {
					t.Fatal(err)
				}
				l.close()
				ons := l.deeds("", didOn)
				if len(ons) != 2 {
					t.Fatalf("%d power-ons, want 2", len(ons))
				}
				if gap := ons[1].at.Sub(ons[0].at); (gap >= tt.power.Window-latency) != tt.waits {
					t.Errorf("the second power-on came %s after the first, want it to wait: %t", gap, tt.waits)
				}
			})
		})
	}
}

// I10: Power-offs take different times. Therefore the power-ons must have a limit of their own.
func TestI10SlowPowerOffsDoNotBunchThePowerOns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3, nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3), nodeOf("a", 4), nodeOf("a", 5), nodeOf("a", 6))
		l.power = power.Limits{Parallel: 1, Window: 10 * time.Second}
		for _, m := range l.w.machines {
			m.lag = time.Minute
		}
		summary, err := l.run(l.open(), l.request("a"))
		if err != nil || len(summary.Done) != 6 {
			t.Fatalf("%d done, %v", len(summary.Done), err)
		}
		l.close()
		ons := l.deeds("", didOn)
		for i := 1; i < len(ons); i++ {
			if gap := ons[i].at.Sub(ons[i-1].at); gap < l.power.Window-latency {
				t.Errorf("power-ons %d and %d are %s apart, want %s", i, i+1, gap, l.power.Window)
			}
		}
	})
}

// The world must not blame the controller for requests that it has promised to take in turns, as bmc.Pool does.
func TestTheModelsBMCTakesSimultaneousRequestsOfSeveralNodesInTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()
		w, m := l.w, l.w.machines[0]
		w.mu.Lock()
		first, second := &board{w, m, nodeOf("a", 1), w.epoch}, &board{w, m, nodeOf("b", 2), w.epoch}
		w.mu.Unlock()
		if err := first.takeTurn(t.Context(), "log in"); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := second.takeTurn(ctx, "log in"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the second request got its turn before the first one was answered: %v", err)
		}
	})
}
