package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// For a machine without a BMC, a person takes the place of the power cycle. Nothing tells whether it is off, or
// whether a person or a crash has started it. So the preflight is repeated during the whole wait, and once more
// when the machine asks for its script (I14, I15). Asking changes no machine, so a run that continues plans
// the node anew.

// personTimeout is how long a run waits for a person, unless the node's boot timeout is longer.
const personTimeout = time.Hour

const personHint = "power it on or restart it, and let it boot from the network"

// manualStart is the phase that takes the place of powerCycle for a machine without a BMC.
type manualStart struct {
	node    *node
	permits *permits
	turns   *turns
	gate    *powerGate
	proofs  *outletProofs
	// probe confirms a machine that a person has booted into maintenance mode.
	probe phase

	outlet switched
}

// judgeManual completes the decision about a node without a BMC.
func (pl *planner) judgeManual(p PlanNode, m *observation.Machine, request Request) PlanNode {
	if p.Action == api.ActionSkip {
		return p
	}
	if former := formerBMC(m); former != "" {
		p.Warnings = append(p.Warnings, "it has no bmc.address, but the state knows its machine behind the BMC "+former)
	}
	driven := p.node.Power.Driver != ""
	switch {
	case p.Action == api.ActionResume && driven && (lifecycle.State(p.record.State) != lifecycle.Armed || step(p.record.Step) == stepSwitching):
		return pl.judgeOutlet(p, m)
	case p.Action == api.ActionResume && step(p.record.Step) == stepSwitching:
		f := held(api.CauseNoBMC, "run %s was switching its outlet, and its power driver has since been removed", p.record.Run)
		f.Hint = "restore its power.driver; without it, check that the machine is on, then retry"
		return p.refuse(f)
	case p.Action == api.ActionResume && lifecycle.State(p.record.State) == lifecycle.Armed:
		f := held(api.CauseNoBMC, "run %s was power cycling it, and its bmc.address has since been removed", p.record.Run)
		f.Hint = "restore its bmc.address; without it, check that the machine is on, then retry"
		return p.refuse(f)
	case p.Action != api.ActionInstall:
		return p
	case !takesArguments(p.node):
		f := failed(api.CauseNoBMC, "it has no bmc.address, which is required for secureBoot or bmc.boot: virtual-media")
		f.Hint = "give the node a bmc.address, or boot its image manually until it is in maintenance mode, then retry"
		return p.refuse(f)
	case request.Automatic && driven:
		f := held(api.CauseNoBMC, "it has no BMC, and an outlet does not show whether its machine is in use")
		f.Hint = "run " + advice.Install.Of(p.Cluster, p.Node).Inline()
		return p.refuse(f)
	case driven:
		return pl.judgeOutlet(p, m)
	case request.Automatic:
		f := held(api.CauseNoBMC, "it has no bmc.address, so it is unknown whether it is in use, and it must be powered on manually")
		f.Hint = "give the node a bmc.address, or run " + advice.Install.Of(p.Cluster, p.Node).Inline() + " and power it on"
		return p.refuse(f)
	}
	return p.decide(api.ActionInstall, p.Reason+"; it has no bmc.address, so it must be powered on manually")
}

// formerBMC returns the BMC behind which the state has met a machine, or "".
func formerBMC(m *observation.Machine) string {
	former := m.Known.BMC
	for _, other := range m.Known.Maybe {
		former = cmp.Or(former, other.BMC)
	}
	return former
}

// AsksPerson reports whether a node waits until a person switches it on.
func AsksPerson(r store.Node) bool {
	return lifecycle.State(r.State) == lifecycle.Armed && step(r.Step) == stepAsking
}

// awaitsCaller reports whether a node without a BMC waits for the first request of its machine.
func awaitsCaller(r store.Node) bool {
	return AsksPerson(r) || lifecycle.State(r.State) == lifecycle.Armed && step(r.Step) == stepSwitching
}

func (ms *manualStart) patience() time.Duration { return max(personTimeout, ms.node.bootTimeout()) }

// askPerson returns the transition that asks for the machine to be switched on.
func (ms *manualStart) askPerson(hint string) transition {
	n := ms.node

	ms.turns.freeCycleSlot()
	n.trace.forgetRequests()
	n.env.fleet.Learn(n.ID(), identity.Facts{}) // only its file counts, because its board may have been replaced
	if n.reinstall && n.snapshot().ToldToWipe.IsZero() {
		hint += "; it wipes its disk and reboots, and must then boot from the network again"
	}
	return transition{
		State: lifecycle.Armed, Step: stepAsking,
		Message: fmt.Sprintf("waiting for an operator until %s: %s", time.Now().Add(ms.patience()).Format("15:04 MST"), hint),
	}
}

// awaitPerson is the step of Armed that waits for a person.
func (ms *manualStart) awaitPerson(ctx context.Context) (transition, error) {
	patience := ms.patience()
	next, err := ms.awaitCaller(ctx, patience, func(context.Context) error { return nil })
	if errors.Is(err, errNoCaller) {
		err = failed(api.CauseNotSwitchedOn, "it has no BMC, and its machine did not request its script within %s", patience)
	}
	return next, err
}

var errNoCaller = errors.New("the machine did not request its script")

// awaitCaller waits until the machine asks for its script, or is in maintenance. An error of check ends the wait.
func (ms *manualStart) awaitCaller(ctx context.Context, patience time.Duration, check func(context.Context) error) (transition, error) {
	n := ms.node

	over := time.NewTimer(patience)
	defer over.Stop()
	poll := time.NewTicker(n.pace())
	defer poll.Stop()
	for {
		if err := check(ctx); err != nil {
			return transition{}, err
		}
		caller := n.trace.observed().caller // the preflight must be newer than the request
		if err := ms.permits.permitCycle(ctx); err != nil {
			return transition{}, err
		}
		if n.controlPlane {
			n.run.waitedForPerson.Store(new(time.Now()))
		}
		if caller != nil {
			return ms.admit(ctx, *caller)
		}
		if ms.permits.permit.Machine().System == observation.Maintenance {
			n.rememberAddress(ms.permits.permit.Machine().Host, "")
			if next, err := ms.probe(ctx); err != nil || next.State != "" {
				return next, err
			}
		}
		select {
		case <-ctx.Done():
			return transition{}, ctx.Err()
		case <-n.trace.notify:
		case <-poll.C:
		case <-over.C:
			if refused := n.trace.observed().refused; refused != "" {
				return transition{}, failed(api.CauseIdentity, "a machine that requested its install script was sent to its own disk: %s", refused)
			}
			return transition{}, errNoCaller
		}
	}
}

// admit lets the machine that has asked have its script. From here on, what its firmware has shown stands for
// the report of a BMC, so no other machine gets the script or is confirmed (I3, I5).
func (ms *manualStart) admit(ctx context.Context, caller identity.Facts) (transition, error) {
	n := ms.node

	var left string
	if n.mustLeaveEtcd() {
		switch by, err := ms.permits.removeMember(ctx); {
		case err != nil:
			return transition{}, failed(api.CauseEtcd, "%w; it was not wiped", err)
		case by != "":
			left = "; " + by + " removed it from etcd"
		}
	}
	n.env.fleet.Learn(n.ID(), caller)
	n.amend(func(r *store.Node) { r.Facts, r.StageSince = caller, time.Now() })
	if AsksPerson(n.snapshot()) { // a power driver has counted its attempt before
		n.countAttempt()
		ms.gate.powerOns.Note(time.Now(), n.powerGroups()...) // machines with a BMC make room for it (I10)
	}
	n.renewToken()
	return transition{
		State: lifecycle.PowerCycled, Message: fmt.Sprintf("was powered on, attempt %d of %d%s", n.snapshot().Attempts, n.env.budgets().Attempts, left),
	}, nil
}
