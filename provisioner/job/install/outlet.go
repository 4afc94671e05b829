package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// A power driver takes the place of the person in manual.go, as far as it safely can. It switches an outlet on, and cuts
// one that has been shown to feed the node's machine (outlet_proof.go). Any other is left to a person.

// switched is the outlet of a node in a run. Only the node's goroutine uses it.
type switched struct {
	*power.Outlet // nil without a power driver
	// mayCut means that the plan has announced a cut, or that this run has made the proof (I16).
	mayCut  bool
	hasTurn bool // of outletProofs.outletTurn
	// was is the power state before this attempt. It is empty if an earlier process began the attempt.
	was bmc.PowerState
	// unproven means that the outlet may feed any machine, and proving that the next request can change this.
	unproven, proving bool
	// checked is how many of requests.strangers were looked at.
	checked int
}

// judgeOutlet completes the decision to install a node that has a power driver.
func (pl *planner) judgeOutlet(p PlanNode, m *observation.Machine) PlanNode {
	o, err := power.OutletOf(pl.env.opts.Outlets, p.node)
	if err != nil {
		return p.refuse(failed(api.CausePowerDriver, "%w", err))
	}
	p.outlet, p.Outlet = o, &api.PlanOutlet{Name: o.Name(), Cuts: o.MayCut(m, false) == nil}
	if owner := preflight.DescribeOutletOwner(m); owner != "" {
		p.Warnings = append(p.Warnings, owner+": fix power.parameters, unless the cables were moved")
	}
	switch {
	case p.Action == api.ActionResume:
	case p.Outlet.Cuts:
		p.Reason += "; power cycled by " + o.Name()
	default:
		p.Reason += "; powered on by " + o.Name()
	}
	return p
}

// prepareOutlet is the work of Identified for a node with a power driver.
func (ms *manualStart) prepareOutlet(ctx context.Context) (transition, error) {
	n := ms.node

	ms.turns.freeCycleSlot() // machines with a BMC need not wait for this one
	o := &ms.outlet
	state, err := ms.readOutlet(ctx)
	if err != nil {
		return transition{}, err
	}
	message := "powering on by " + o.Name()
	if state == bmc.On {
		if !o.mayCut || o.unproven {
			ms.endOutletTurn()
			return ms.askPerson(ms.outletHint()), nil
		}
		message = "power cycling by " + o.Name()
	}
	if err := o.Arm(ctx, ms.permits.permit); err != nil {
		return transition{}, driverFailure(err)
	}
	o.was = state
	n.env.fleet.Learn(n.ID(), identity.Facts{}) // only its file counts, because its board may have been replaced
	n.beginAttempt()
	return transition{State: lifecycle.Armed, Step: stepSwitching, Message: message}, nil
}

// readOutlet returns the power state, with a permit that is newer than every wait (I15). For an unproven outlet that this
// run is to switch on, it first takes the turn.
func (ms *manualStart) readOutlet(ctx context.Context) (bmc.PowerState, error) {
	o := &ms.outlet
	for {
		state, err := o.State(ctx)
		if err != nil {
			return state, driverFailure(err)
		}
		ms.node.notePower(state)
		if err := ms.permits.permitCycle(ctx); err != nil {
			return state, err
		}
		m := ms.permits.permit.Machine()
		if state == bmc.Off && m.System != observation.Silent {
			return state, ms.notItsOutlet(m.Host)
		}
		if o.unproven = state != bmc.Unknown && !o.Feeds(m); !o.unproven || o.hasTurn || state == bmc.On && ms.node.State() == lifecycle.Identified {
			return state, nil
		}
		if err := ms.takeOutletTurn(ctx); err != nil {
			return state, err
		}
	}
}

// outletHint says what a person does about an outlet that is on, and that the run must not cut.
func (ms *manualStart) outletHint() string {
	if o := ms.outlet; o.CanCut() {
		return fmt.Sprintf("the outlet %s is on, and has not been shown to feed this machine; check the cabling, and run `%s` in another terminal", o.Name(), o.Command("cycle"))
	}
	return personHint
}

// switchOutlet is the step of Armed that switches the outlet, and waits until the machine asks for its script.
func (ms *manualStart) switchOutlet(ctx context.Context) (transition, error) {
	defer ms.endOutletTurn()
	o := &ms.outlet
	if o.was == "" { // an earlier process got at least as far as the record, so nothing is cut twice (I8)
		if _, err := ms.readOutlet(ctx); err != nil {
			return transition{}, err
		}
	}
	if err := ms.powerOutletOn(ctx); err != nil {
		return transition{}, err
	}
	next, err := ms.awaitCaller(ctx, ms.node.bootTimeout(), ms.checkStrangers)
	switch {
	case errors.Is(err, errNoCaller):
		return ms.nothingAppeared()
	case err != nil:
		return transition{}, err
	}
	return ms.noteAppeared(next)
}

// powerOutletOn cuts the power first if the outlet was on. From then on, neither an interruption nor an error leaves the
// machine off (I6).
func (ms *manualStart) powerOutletOn(ctx context.Context) error {
	n := ms.node

	o := &ms.outlet
	if err := n.mayAct(ctx); err != nil {
		return err
	}
	var notCut error
	if o.was == bmc.On {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), powerTimeout)
		defer cancel()
		if notCut = o.PowerOff(ctx, ms.permits.permit, false); notCut == nil {
			notCut = o.StayOff(ctx)
		}
		n.trace.forgetRequests()
	}
	if err := ms.gate.powerOns.Wait(ctx, n.powerGroups()...); err != nil {
		return err
	}
	if err := ms.beginWatch(); err != nil {
		return err
	}
	n.amend(func(r *store.Node) { r.LastPowerOn = time.Now() })
	return driverFailure(errors.Join(notCut, o.PowerOn(ctx)))
}

func driverFailure(err error) error {
	if err == nil {
		return nil
	}
	return failed(api.CausePowerDriver, "%w", err)
}
