package install

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// pipeline takes one node through its phases. Each phase owns its state, and reaches the others only through the node's
// record, so a run that is continued can begin at any of them.
type pipeline struct {
	*node

	bmc    *bmcSession
	guards *serviceGuards
	turns  *turns

	identification *identification
	powerCycle     *powerCycle
	manualStart    *manualStart
	networkBoot    *networkBoot
	ownDisk        *ownDisk
	configuration  *configuration
	diskBoot       *diskBoot
	join           *join
}

// phase does the work of one state, and returns the next move. moves.go lists those that are allowed.
type phase = func(context.Context) (transition, error)

// listPhases is the way of a node from powered off to Ready.
func (pp *pipeline) listPhases() map[lifecycle.State]phase {
	return map[lifecycle.State]phase{
		// Wait for its turn, drain it if it is in service, and check that the BMC belongs to this node.
		lifecycle.Pending: pp.orTakeTurn(pp.identification.identify),
		// Set the one-time network boot, and cycle the power. A person or an outlet starts a machine without a BMC.
		lifecycle.Identified: pp.prepareStart,
		lifecycle.Armed:      pp.orTakeTurn(pp.startMachine),
		// Follow its requests, wipe it if that was ordered, and confirm it in maintenance mode. If it has an installation, boot that.
		lifecycle.PowerCycled: pp.networkBoot.awaitMaintenance,
		lifecycle.Booting:     pp.followMachine,
		// Check its disks and NICs, and send its machine config.
		lifecycle.Maintenance: pp.configuration.configure,
		// Wait until its firmware has booted the installation.
		lifecycle.Configured: pp.diskBoot.awaitInstall,
		// Bootstrap etcd if the cluster is new, and wait until the node and its workloads are Ready.
		lifecycle.Installed: pp.join.awaitService,
	}
}

// newPipeline gives each phase what the plan has found for it.
func newPipeline(n *node, p PlanNode, gate *powerGate, proofs *outletProofs) *pipeline {
	session := &bmcSession{node: n}
	guards := &serviceGuards{node: n, works: p.works(), anew: p.works() && p.Action == api.ActionInstall}
	permits := &permits{node: n, bmc: session, guards: guards}
	turns := &turns{node: n, bmc: session, gate: gate}
	disks := &diskPreparation{node: n, permits: permits}
	waits := &waiting{node: n}

	pp := &pipeline{node: n, bmc: session, guards: guards, turns: turns}
	pp.identification = &identification{node: n, bmc: session, guards: guards, permits: permits, turns: turns}
	pp.powerCycle = &powerCycle{node: n, bmc: session, guards: guards, permits: permits, turns: turns, gate: gate, resumeStep: n.findCycleStep()}
	pp.networkBoot = &networkBoot{node: n, bmc: session, permits: permits, disks: disks}
	pp.manualStart = &manualStart{node: n, permits: permits, turns: turns, gate: gate, proofs: proofs, probe: pp.networkBoot.probe}
	pp.networkBoot.outlet = &pp.manualStart.outlet
	pp.ownDisk = &ownDisk{node: n, bmc: session, permits: permits, gate: gate, boot: pp.networkBoot, outlet: &pp.manualStart.outlet}
	pp.configuration = &configuration{node: n, bmc: session, disks: disks}
	pp.diskBoot = &diskBoot{node: n, bmc: session, permits: permits, waiting: waits}
	pp.join = &join{node: n, guards: guards, waiting: waits, etcd: &etcdBootstrap{node: n}, manifests: &manifestSync{node: n}}

	if p.outlet != nil {
		pp.manualStart.outlet = switched{Outlet: p.outlet, mayCut: p.Outlet.Cuts}
	}
	if n.installing != nil {
		pp.diskBoot.correction = p.correction
		pp.diskBoot.comparesLater = p.comparesLater
	}

	return pp
}

// drive takes the node from state to state until its run or ctx ends. Then it gives back everything that the phases have
// taken. It returns only errors of the state store.
func (pp *pipeline) drive(ctx context.Context) error {
	defer pp.guards.leave(ctx)
	defer pp.run.trial.leave(pp.node)
	defer pp.turns.freeCycleSlot()
	defer pp.turns.endEtcdTurn()
	defer pp.manualStart.endOutletTurn()
	defer pp.join.etcd.releaseClaim(ctx)
	defer pp.bmc.close(ctx)
	defer pp.bmc.stopRecording()

	handlers := map[lifecycle.State]lifecycle.Handler[*pipeline, store.Node]{}
	for state, work := range pp.listPhases() {
		handlers[state] = func(ctx context.Context, _ *pipeline) (transition, error) { return work(ctx) }
	}

	return lifecycle.Drive(ctx, pp, handlers)
}

func (pp *pipeline) prepareStart(ctx context.Context) (transition, error) {
	if err := pp.mayPower(ctx); err != nil {
		return transition{}, err
	}

	switch {
	case pp.hasOutlet:
		return pp.manualStart.prepareOutlet(ctx)
	case pp.manual:
		return pp.manualStart.askPerson(personHint), nil
	}

	return pp.powerCycle.arm(ctx)
}

func (pp *pipeline) startMachine(ctx context.Context) (transition, error) {
	switch pp.findCycleStep() {
	case stepAsking:
		return pp.manualStart.awaitPerson(ctx)
	case stepSwitching:
		return pp.manualStart.switchOutlet(ctx)
	default:
		return pp.powerCycle.takeStep(ctx)
	}
}

func (pp *pipeline) followMachine(ctx context.Context) (transition, error) {
	switch bootStage(pp.snapshot().Step) {
	case stageLeaving:
		return pp.ownDisk.restart(ctx)
	case stageOwnDisk:
		return pp.ownDisk.awaitSystem(ctx)
	default:
		return pp.networkBoot.awaitMaintenance(ctx)
	}
}

// orTakeTurn sends a node back to the guards that it has missed.
func (pp *pipeline) orTakeTurn(work phase) phase {
	return func(ctx context.Context) (transition, error) {
		next, err := work(ctx)
		if !errors.Is(err, errMissedTurn) {
			return next, err
		}

		pp.turns.freeCycleSlot()

		return transition{State: lifecycle.Pending, Message: errMissedTurn.Error()}, nil
	}
}

// Enter stores a transition that a phase has returned, if the table of moves allows it.
func (pp *pipeline) Enter(ctx context.Context, t transition) error {
	from := pp.State()
	if err := pp.env.moves.check(from, t); err != nil {
		return err
	}

	pp.bmc.endBoot(ctx, t.State)

	if from == lifecycle.Armed {
		pp.networkBoot.obstacle = "" // it was about an earlier attempt
		pp.networkBoot.refusesSince = time.Time{}
	}
	if from.InFlight() && t.State == lifecycle.Configured { // it has fetched its config
		pp.installing = &record.Installing{}
	}
	if t.State != from && t.State.Rank() >= lifecycle.Booting.Rank() { // the machine itself has asked or answered
		pp.notePower(bmc.On)
	}
	if t.State.Rank() < lifecycle.Maintenance.Rank() {
		return pp.saveTransition(t)
	}

	pp.amend(func(r *store.Node) { r.MayBeInUse = false })
	if err := pp.saveTransition(t); err != nil {
		return err
	}

	pp.run.trial.pass(pp.node)

	return nil
}

// Fail stores why the run gives the node up, and what a person can do.
func (pp *pipeline) Fail(ctx context.Context, reason error) error {
	pp.bmc.endBoot(ctx, lifecycle.Failed)
	pp.bmc.takeBackBoot(ctx)

	f := pp.withDataHint(classify(reason))
	if !f.Hold {
		pp.run.failures.Add(1)
	}

	pp.run.trial.fail(pp.node, f)

	return pp.giveUp(f)
}
