package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// powerTimeout limits the part of a power cycle that is finished even if the run is interrupted.
// BMCs need up to five minutes to reach a power state.
const powerTimeout = 12 * time.Minute

// ejectTimeout limits the clean-up after a boot from virtual media.
const ejectTimeout = 3 * time.Minute

// powerCycle is the phase that makes a machine with a BMC boot from the network once.
type powerCycle struct {
	node    *node
	bmc     *bmcSession
	guards  *serviceGuards
	permits *permits
	turns   *turns
	gate    *powerGate

	// resumeStep is the step that the previous process stored. It is cleared after it was compared with the machine.
	resumeStep step
	// restartDue means that this process has prepared a restart, and has not sent it.
	restartDue bool
}

// arm is the work of Identified. It sets the one-time network boot and reads it back. If the BMC
// does not keep the setting, the node fails before its power is touched (I4). Only a machine that must be
// off for the setting goes on without it, and rearm checks it.
func (pc *powerCycle) arm(ctx context.Context) (transition, error) {
	override, err := pc.bmc.armBoot(ctx, pc.permits.permit)
	if errors.Is(err, bmc.ErrMustBeOff) && !pc.node.BMC.NeverOff {
		pc.bmc.wasOn = true
		return transition{State: lifecycle.Armed, Message: "in POST, where its BMC does not accept a one-time boot; it will be set while the machine is off"}, nil
	}
	if err != nil {
		return transition{}, explainMustBeOff(err)
	}
	return transition{State: lifecycle.Armed, Message: fmt.Sprintf("one-time boot set and read back: %s %s %s", override.Target, override.Enabled, override.Mode)}, nil
}

// takeStep is the work of Armed. It powers the machine off, arms it again and powers it on,
// because some BMCs drop the boot override when the power goes (jetlag#18, metal-operator#938).
// From the power-off on, an interruption does not stop it. Otherwise the machine would stay off.
func (pc *powerCycle) takeStep(ctx context.Context) (transition, error) {
	n := pc.node

	at := step(n.snapshot().Step)
	if at == stepNone {
		return pc.beginCycle(ctx)
	}
	if err := ctx.Err(); err != nil && (at == stepPoweringOff || preflight.MayStart(n.machine) != nil) {
		return transition{}, err // it is still on, or must not fall back to its disk when nobody serves its network boot
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), powerTimeout)
	defer cancel()
	if err := pc.bmc.open(ctx); err != nil {
		return transition{}, err
	}
	if next := pc.recheck(ctx); next.State != "" {
		return next, nil
	}
	switch {
	case at == stepLeavingEtcd:
		return pc.leaveEtcd(ctx)
	case at == stepPoweringOff && n.BMC.NeverOff:
		return pc.prepareRestart(ctx)
	case at == stepPoweringOff:
		return pc.powerOff(ctx)
	case at == stepOff:
		return pc.rearm(ctx)
	default:
		return pc.powerOn(ctx)
	}
}

// recheck compares the power-cycle step that the previous process stored with the present power
// state. That process may have died before it carried out the step. Somebody may also have changed
// the power since. The zero transition means that step and power agree.
func (pc *powerCycle) recheck(ctx context.Context) transition {
	n := pc.node

	stored := pc.resumeStep
	pc.resumeStep = stepNone
	switch {
	case stored == stepOff && pc.bmc.wasOn:
		return transition{State: lifecycle.Armed, Step: stepPoweringOff, Message: "was powered on again after the power-off; " + pc.cycleWords()}
	case stored == stepPoweringOn && !pc.bmc.wasOn:
		n.amend(func(r *store.Node) { r.Attempts-- })
		return transition{State: lifecycle.Armed, Step: stepOff, Message: "still off after the power-on request"}
	case stored == stepPoweringOn && n.BMC.NeverOff && pc.missedRestart(ctx):
		n.amend(func(r *store.Node) { r.Attempts-- })
		return transition{State: lifecycle.Armed, Step: stepPoweringOff, Message: "still running after the restart request"}
	}
	return transition{}
}

// beginCycle is the first step of the power cycle.
func (pc *powerCycle) beginCycle(ctx context.Context) (transition, error) {
	if err := pc.node.mayPower(ctx); err != nil {
		return transition{}, err
	}
	if pc.node.mustLeaveEtcd() {
		return transition{State: lifecycle.Armed, Step: stepLeavingEtcd, Message: "leaving etcd"}, nil
	}
	return transition{State: lifecycle.Armed, Step: stepPoweringOff, Message: pc.cycleWords()}, nil
}

// powerOff is a step of the power cycle.
func (pc *powerCycle) powerOff(ctx context.Context) (transition, error) {
	if err := pc.permits.permitCycle(ctx); err != nil {
		return transition{}, pc.bmc.disarm(ctx, err)
	}
	err := pc.bmc.current.PowerOff(ctx, pc.permits.permit)
	if running, isUpdate := errors.AsType[*power.UpdateError](err); isUpdate { // it has begun since the node was armed
		_ = pc.bmc.disarm(ctx, err) // it returns that error

		return pc.turns.awaitUpdate(ctx, running)
	}
	if err != nil {
		return transition{}, pc.powerBackOn(ctx, err) // the machine may be off in spite of the error
	}
	pc.guards.noteOff()
	pc.node.notePower(bmc.Off)
	return transition{State: lifecycle.Armed, Step: stepOff, Message: "powered off"}, nil
}

// powerBackOn powers a machine on again after an error in its power cycle, if it was on before. It
// then boots as usual (I6). A resumed machine counts as on before, because an earlier process
// powered it off. The result contains err.
func (pc *powerCycle) powerBackOn(ctx context.Context, err error) error {
	n := pc.node

	if !pc.bmc.wasOn && !n.resumed || preflight.MayStart(n.machine) != nil {
		return err
	}
	if late := pc.gate.powerOns.Wait(ctx, n.powerGroups()...); late != nil {
		return errors.Join(err, late)
	}
	n.amend(func(r *store.Node) { r.LastPowerOn = time.Now() })
	if stillOff := pc.bmc.current.PowerOn(ctx); stillOff != nil {
		return errors.Join(err, stillOff)
	}
	n.notePower(bmc.On)
	return err
}

// rearm is a step of the power cycle. It sets the boot override again while the power is off. If this
// fails, a machine that was on before is powered back on.
func (pc *powerCycle) rearm(ctx context.Context) (transition, error) {
	n := pc.node

	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	if err := pc.permits.permitRearm(ctx); lifecycle.IsStoreError(err) {
		return transition{}, err
	} else if err != nil {
		return transition{}, pc.powerBackOn(ctx, pc.bmc.disarm(ctx, err))
	}
	if _, err := pc.bmc.armBoot(ctx, pc.permits.permit); err != nil {
		return transition{}, pc.refusedWhileOff(ctx, err)
	}
	// The power-ons have a window of their own, because the BMCs took different times (I10).
	if err := pc.gate.powerOns.Wait(ctx, n.powerGroups()...); err != nil {
		return transition{}, pc.powerBackOn(ctx, err)
	}
	n.beginAttempt()
	return transition{State: lifecycle.Armed, Step: stepPoweringOn, Message: "powering on"}, nil
}

// beginAttempt counts a boot before it begins (I7), and forgets the last one.
func (n *node) beginAttempt() {
	n.trace.forgetRequests()
	n.renewToken()
	n.countAttempt()
}

func (n *node) countAttempt() {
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
func (pc *powerCycle) refusedWhileOff(ctx context.Context, err error) error {
	if !errors.Is(err, bmc.ErrOverrideRefused) && !errors.Is(err, bmc.ErrOverrideNotKept) {
		return pc.powerBackOn(ctx, err)
	}
	if told, ok := errors.AsType[*bmc.Error](err); ok {
		told.Hint = ""
	}
	f := classify(pc.powerBackOn(ctx, err))
	f.Hint = "this happened while it was off, and a machine that was on before is powered back on; check that network boot is enabled in the BIOS setup, bmc.bootMode, and the BMC firmware version"
	return f
}

// powerOn is a step of the power cycle.
func (pc *powerCycle) powerOn(ctx context.Context) (transition, error) {
	n := pc.node

	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	pc.bmc.startRecording(ctx)
	start, did := pc.bmc.current.PowerOn, "powered on"
	if pc.restartDue {
		start, did = pc.restart, "restarted"
	}
	if err := start(ctx); err != nil {
		return transition{}, err
	}
	pc.permits.cycled, pc.permits.permit = true, preflight.Permit{}
	n.notePower(bmc.On)
	// The machine now boots for minutes, and the session is not needed meanwhile.
	pc.bmc.close(ctx)
	pc.turns.freeCycleSlot()
	attempt := n.snapshot().Attempts
	return transition{State: lifecycle.PowerCycled, Message: fmt.Sprintf("%s, attempt %d of %d", did, attempt, n.env.budgets().Attempts)}, nil
}
