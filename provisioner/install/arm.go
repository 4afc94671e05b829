package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/safety/power"
	"github.com/talos-provision/provision/internal/safety/preflight"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
)

// powerTimeout limits the part of a power cycle that is finished even if the run is interrupted.
// BMCs need up to five minutes to reach a power state.
const powerTimeout = 12 * time.Minute

// ejectTimeout limits the clean-up after a boot from virtual media.
const ejectTimeout = 3 * time.Minute

// arm is the handler of Identified. It sets the one-time network boot and reads it back. If the BMC
// does not keep the setting, the node fails before its power is touched (I4). Only a machine that must be
// off for the setting goes on without it, and rearm checks it.
func arm(ctx context.Context, n *node) (transition, error) {
	if err := n.mayPower(ctx); err != nil {
		return transition{}, err
	}
	if n.outlet.Outlet != nil {
		return prepareOutlet(ctx, n)
	}
	if n.manual {
		return n.askPerson(personHint), nil
	}
	override, err := n.armBoot(ctx)
	if errors.Is(err, bmc.ErrMustBeOff) && !n.BMC.NeverOff {
		n.wasOn = true
		return transition{State: Armed, Message: "in POST, where its BMC does not accept a one-time boot; it will be set while the machine is off"}, nil
	}
	if err != nil {
		return transition{}, explainMustBeOff(err)
	}
	return transition{State: Armed, Message: fmt.Sprintf("one-time boot set and read back: %s %s %s", override.Target, override.Enabled, override.Mode)}, nil
}

// powerCycle is the handler of Armed. It powers the machine off, arms it again and powers it on,
// because some BMCs drop the boot override when the power goes (jetlag#18, metal-operator#938).
// From the power-off on, an interruption does not stop it. Otherwise the machine would stay off.
func powerCycle(ctx context.Context, n *node) (transition, error) {
	at := step(n.snapshot().Step)
	if at == stepNone {
		return beginCycle(ctx, n)
	}
	if at == stepAsking {
		return awaitPerson(ctx, n)
	}
	if at == stepSwitching {
		return switchOutlet(ctx, n)
	}
	if err := ctx.Err(); err != nil && (at == stepPoweringOff || preflight.MayStart(n.machine) != nil) {
		return transition{}, err // it is still on, or must not fall back to its disk when nobody serves its network boot
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), powerTimeout)
	defer cancel()
	if err := n.openBMC(ctx); err != nil {
		return transition{}, err
	}
	if next := n.recheck(ctx); next.State != "" {
		return next, nil
	}
	switch {
	case at == stepLeavingEtcd:
		return leaveEtcd(ctx, n)
	case at == stepPoweringOff && n.BMC.NeverOff:
		return prepareRestart(ctx, n)
	case at == stepPoweringOff:
		return powerOff(ctx, n)
	case at == stepOff:
		return rearm(ctx, n)
	default:
		return powerOn(ctx, n)
	}
}

// recheck compares the power-cycle step that the previous process stored with the present power
// state. That process may have died before it carried out the step. Somebody may also have changed
// the power since. The zero transition means that step and power agree.
func (n *node) recheck(ctx context.Context) transition {
	stored := n.resumeStep
	n.resumeStep = stepNone
	switch {
	case stored == stepOff && n.wasOn:
		return transition{State: Armed, Step: stepPoweringOff, Message: "was powered on again after the power-off; " + n.cycleWords()}
	case stored == stepPoweringOn && !n.wasOn:
		n.amend(func(r *store.Node) { r.Attempts-- })
		return transition{State: Armed, Step: stepOff, Message: "still off after the power-on request"}
	case stored == stepPoweringOn && n.BMC.NeverOff && n.missedRestart(ctx):
		n.amend(func(r *store.Node) { r.Attempts-- })
		return transition{State: Armed, Step: stepPoweringOff, Message: "still running after the restart request"}
	}
	return transition{}
}

// beginCycle is the first step of powerCycle.
func beginCycle(ctx context.Context, n *node) (transition, error) {
	if err := n.mayPower(ctx); err != nil {
		return transition{}, err
	}
	if n.mustLeaveEtcd() {
		return transition{State: Armed, Step: stepLeavingEtcd, Message: "leaving etcd"}, nil
	}
	return transition{State: Armed, Step: stepPoweringOff, Message: n.cycleWords()}, nil
}

// powerOff is a step of powerCycle.
func powerOff(ctx context.Context, n *node) (transition, error) {
	if err := n.permitCycle(ctx); err != nil {
		return transition{}, n.disarm(ctx, err)
	}
	err := n.session.PowerOff(ctx, n.permit)
	if running, isUpdate := errors.AsType[*power.UpdateError](err); isUpdate { // it has begun since the node was armed
		_ = n.disarm(ctx, err) // it returns that error

		return awaitUpdate(ctx, n, running)
	}
	if err != nil {
		return transition{}, n.powerBackOn(ctx, err) // the machine may be off in spite of the error
	}
	n.noteOff()
	n.notePower(bmc.Off)
	return transition{State: Armed, Step: stepOff, Message: "powered off"}, nil
}

// disarm takes the one-time boot back from a machine that may not be power cycled after all. It returns
// the refusal.
func (n *node) disarm(ctx context.Context, refusal error) error {
	if n.session == nil || lifecycle.IsStoreError(refusal) {
		return refusal
	}
	if err := n.session.Disarm(ctx); err != nil {
		n.c.opts.Log.Warn("the one-time boot could not be cleared: clear it with `provision bmc boot clear`", "node", n.ID(), "error", err)
	}
	return refusal
}

// powerBackOn powers a machine on again after an error in its power cycle, if it was on before. It
// then boots as usual (I6). A resumed machine counts as on before, because an earlier process
// powered it off. The result contains err.
func (n *node) powerBackOn(ctx context.Context, err error) error {
	if !n.wasOn && !n.resumed || preflight.MayStart(n.machine) != nil {
		return err
	}
	if late := n.c.powerOns.Wait(ctx, n.powerGroups()...); late != nil {
		return errors.Join(err, late)
	}
	n.amend(func(r *store.Node) { r.LastPowerOn = time.Now() })
	if stillOff := n.session.PowerOn(ctx); stillOff != nil {
		return errors.Join(err, stillOff)
	}
	n.notePower(bmc.On)
	return err
}

// rearm is a step of powerCycle. It sets the boot override again while the power is off. If this
// fails, a machine that was on before is powered back on.
func rearm(ctx context.Context, n *node) (transition, error) {
	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	if err := n.permitRearm(ctx); lifecycle.IsStoreError(err) {
		return transition{}, err
	} else if err != nil {
		return transition{}, n.powerBackOn(ctx, n.disarm(ctx, err))
	}
	if _, err := n.armBoot(ctx); err != nil {
		return transition{}, n.refusedWhileOff(ctx, err)
	}
	// The power-ons have a window of their own, because the BMCs took different times (I10).
	if err := n.c.powerOns.Wait(ctx, n.powerGroups()...); err != nil {
		return transition{}, n.powerBackOn(ctx, err)
	}
	n.beginAttempt()
	return transition{State: Armed, Step: stepPoweringOn, Message: "powering on"}, nil
}

// beginAttempt counts a boot before it begins (I7), and forgets the last one.
func (n *node) beginAttempt() {
	n.forgetRequests()
	n.renewToken()
	n.countAttempt()
}

func (n *node) countAttempt() {
	n.lastObstacle = ""
	n.amend(func(r *store.Node) {
		r.Attempts++
		if n.IP == "" {
			r.Address = "" // DHCP may give it another one this time
		}
		r.LastPowerOn = time.Now()
	})
}

// refusedWhileOff ends a power cycle in which the machine could not be armed. It replaces the usual
// hints for an override, because they say that the power was not touched.
func (n *node) refusedWhileOff(ctx context.Context, err error) error {
	if !errors.Is(err, bmc.ErrOverrideRefused) && !errors.Is(err, bmc.ErrOverrideNotKept) {
		return n.powerBackOn(ctx, err)
	}
	if told, ok := errors.AsType[*bmc.Error](err); ok {
		told.Hint = ""
	}
	f := classify(n.powerBackOn(ctx, err))
	f.Hint = "this happened while it was off, and a machine that was on before is powered back on; check that network boot is enabled in the BIOS setup, bmc.bootMode, and the BMC firmware version"
	return f
}

// powerOn is a step of powerCycle.
func powerOn(ctx context.Context, n *node) (transition, error) {
	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	n.startRecording(ctx)
	start, did := n.session.PowerOn, "powered on"
	if n.restartDue {
		start, did = n.restart, "restarted"
	}
	if err := start(ctx); err != nil {
		return transition{}, err
	}
	n.cycled, n.permit = true, preflight.Permit{}
	n.notePower(bmc.On)
	// The machine now boots for minutes, and the session is not needed meanwhile.
	n.closeBMC(ctx)
	n.freeCycleSlot()
	attempt := n.snapshot().Attempts
	return transition{State: PowerCycled, Message: fmt.Sprintf("%s, attempt %d of %d", did, attempt, n.c.budgets().Attempts)}, nil
}
