package install

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
)

// awaitTurn waits for everything that can delay a power cycle, the power window last (I10). The node
// has no BMC session and no boot override meanwhile. So one session identifies, arms and powers it.
func (n *node) awaitTurn(ctx context.Context) error {
	n.closeBMC(ctx)
	// The guards are repeated, so that a node that is held meanwhile does not go on waiting.
	for _, next := range []func(context.Context) error{
		n.mayPower, n.awaitTrial, n.pullInstaller, n.awaitPlace, n.awaitEtcdTurn, n.awaitInterval, n.passGuards,
		n.takeCycleSlot, n.mayPower, n.awaitWindow, n.mayPower,
	} {
		if err := next(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) awaitWindow(ctx context.Context) error {
	return n.c.powerCycles.Wait(ctx, n.powerGroups()...)
}

// awaitInterval waits until the node may be power cycled again (I7).
func (n *node) awaitInterval(ctx context.Context) error {
	record, budgets := n.snapshot(), n.c.budgets()
	if record.Attempts >= budgets.Attempts {
		return failed(CauseBudget, "it was power cycled %d times in this run, which is its budget", record.Attempts)
	}
	wait := remaining(record.LastPowerOn, budgets.MinRebootInterval)
	if wait <= 0 {
		return nil
	}
	if err := n.tell(fmt.Sprintf("waiting %s: it was powered on at %s", wait.Round(time.Second), record.LastPowerOn.Local().Format(time.TimeOnly))); err != nil {
		return err
	}
	return clock.Sleep(ctx, wait)
}

// takeCycleSlot waits until few enough nodes are in their power cycle.
func (n *node) takeCycleSlot(ctx context.Context) error {
	if !n.c.powerCycles.Free(n.powerGroups()...) {
		if err := n.tell("waiting for its turn in the power window"); err != nil {
			return err
		}
	}
	if err := n.c.cycleSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	n.hasCycleSlot = true
	return nil
}

// freeCycleSlot lets another node begin its power cycle.
func (n *node) freeCycleSlot() {
	if n.hasCycleSlot {
		n.hasCycleSlot = false
		n.c.cycleSlots.Release(1)
	}
}
