package install

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// A node with bmc.neverOff is restarted in place of a power cycle. It goes from stepPoweringOff, in which
// nothing has happened to it, straight to stepPoweringOn, in which it may have been restarted (I8).

// cycleWords says in an event what begins with stepPoweringOff.
func (pc *powerCycle) cycleWords() string {
	if pc.node.BMC.NeverOff {
		return "preparing the restart"
	}
	return "powering off"
}

// prepareRestart is a step of the power cycle. The wait comes first, so that the permit is new at the restart (I15).
func (pc *powerCycle) prepareRestart(ctx context.Context) (transition, error) {
	if err := pc.gate.powerOns.Wait(ctx, pc.node.powerGroups()...); err != nil {
		return transition{}, pc.bmc.disarm(ctx, err)
	}
	if err := pc.permits.permitCycle(ctx); err != nil {
		return transition{}, pc.bmc.disarm(ctx, err)
	}
	// The machine may have booted since it was armed, which uses the override up.
	if _, err := pc.bmc.armBoot(ctx, pc.permits.permit); err != nil {
		return transition{}, explainMustBeOff(err)
	}
	pc.node.beginAttempt()
	pc.restartDue = true
	return transition{State: lifecycle.Armed, Step: stepPoweringOn, Message: "restarting"}, nil
}

// restart sends the restart once. A BMC that shares a port may lose its answer because of the restart, so
// then the machine's own requests decide (I4).
func (pc *powerCycle) restart(ctx context.Context) error {
	n := pc.node

	pc.restartDue = false
	err := pc.bmc.current.Restart(ctx, pc.permits.permit)
	if errors.Is(err, bmc.ErrUnreachable) {
		n.env.opts.Log.Warn("the BMC did not confirm the restart; waiting for the boot", "node", n.ID(), "error", err)
	} else if err != nil {
		return pc.bmc.disarm(ctx, explainUpdate(n, err))
	}
	pc.guards.noteOff()
	return nil
}

// missedRestart reports whether an earlier process is proven to have died before it sent the restart: a
// Talos runs, and the override for one boot is still there. Without proof, the machine may be in its
// self-test, and only the boot timeout leads to another restart (I7).
func (pc *powerCycle) missedRestart(ctx context.Context) bool {
	if boot := pc.bmc.current.Identity.Boot; !boot.InForce() || boot.Lasting() {
		return false
	}
	m, err := pc.node.observe(ctx, observation.Target{})
	return err == nil && m.System != observation.Silent
}

// explainMustBeOff replaces the advice to switch a machine off, which a node with bmc.neverOff must not follow.
func explainMustBeOff(err error) error {
	if !errors.Is(err, bmc.ErrMustBeOff) {
		return err
	}
	if told, ok := errors.AsType[*bmc.Error](err); ok {
		told.Hint = ""
	}
	f := classify(err)
	f.Hint = "it has bmc.neverOff, so its power was not changed; let it boot any operating system, then retry"
	return f
}
