package install

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
)

// turns are the node's shares of what only a few nodes may do at a time.
type turns struct {
	node *node
	bmc  *bmcSession
	gate *powerGate

	hasCycleSlot, hasEtcdTurn bool
}

// awaitTurn waits for everything that can delay a power cycle, the power window last (I10). The node
// has no BMC session and no boot override meanwhile. So one session identifies, arms and powers it.
func (idn *identification) awaitTurn(ctx context.Context) error {
	n := idn.node

	idn.bmc.close(ctx)
	// The guards are repeated, so that a node that is held meanwhile does not go on waiting.
	for _, next := range []func(context.Context) error{
		n.mayPower, idn.awaitTrial, idn.pullInstaller, idn.guards.awaitPlace, idn.awaitEtcdTurn, idn.awaitInterval, idn.passGuards,
		idn.turns.takeCycleSlot, n.mayPower, idn.turns.awaitWindow, n.mayPower,
	} {
		if err := next(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (tn *turns) awaitWindow(ctx context.Context) error {
	return tn.gate.powerCycles.Wait(ctx, tn.node.powerGroups()...)
}

// awaitInterval waits until the node may be power cycled again (I7).
func (idn *identification) awaitInterval(ctx context.Context) error {
	n := idn.node

	record, budgets := n.snapshot(), n.env.budgets()
	if record.Attempts >= budgets.Attempts {
		return failed(api.CauseBudget, "it was power cycled %d times in this run, which is its budget", record.Attempts)
	}
	wait := n.untilReboot()
	if wait <= 0 {
		return nil
	}
	if err := n.tell(fmt.Sprintf("waiting %s: it was powered on at %s", wait.Round(time.Second), record.LastPowerOn.Local().Format(time.TimeOnly))); err != nil {
		return err
	}
	return clock.Sleep(ctx, wait)
}

// takeCycleSlot waits until few enough nodes are in their power cycle.
func (tn *turns) takeCycleSlot(ctx context.Context) error {
	if !tn.gate.powerCycles.Free(tn.node.powerGroups()...) {
		if err := tn.node.tell("waiting for its turn in the power window"); err != nil {
			return err
		}
	}
	if err := tn.gate.cycleSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	tn.hasCycleSlot = true
	return nil
}

// freeCycleSlot lets another node begin its power cycle.
func (tn *turns) freeCycleSlot() {
	if tn.hasCycleSlot {
		tn.hasCycleSlot = false
		tn.gate.cycleSlots.Release(1)
	}
}
