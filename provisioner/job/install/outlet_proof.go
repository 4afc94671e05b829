package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// An outlet is proven to feed a machine if it was off, a run switched it on, and that machine then asked for its script.
// Two swapped outlets that are switched on together would both pass. So unproven outlets take turns, and there is no
// proof while anything else may explain the request. Evidence to the contrary deletes a proof.

// outletProofs is what the runs of a controller share while they prove outlets.
type outletProofs struct {
	env *environment

	// outletTurn lets one node at a time wait for the machine of an unproven outlet.
	outletTurn *semaphore.Weighted
	newProof   proofWatch
}

// takeOutletTurn waits until no other node waits for the machine of an unproven outlet.
func (ms *manualStart) takeOutletTurn(ctx context.Context) error {
	if !ms.proofs.outletTurn.TryAcquire(1) {
		if err := ms.node.tell("waiting for its turn: unproven outlets are switched on one at a time"); err != nil {
			return err
		}
		if err := ms.proofs.outletTurn.Acquire(ctx, 1); err != nil {
			return err
		}
	}
	ms.outlet.hasTurn = true
	return ms.proofs.newProof.awaitQuiet(ctx)
}

func (ms *manualStart) endOutletTurn() {
	if ms.outlet.hasTurn {
		ms.outlet.hasTurn = false
		ms.proofs.outletTurn.Release(1)
	}
}

// beginWatch comes directly before the power-on. The state notes an unproven outlet first, because its machine may appear
// only after this process has died (I8).
func (ms *manualStart) beginWatch() error {
	n := ms.node

	o, state := &ms.outlet, n.env.opts.Store
	heard := n.trace.wasHeard()
	n.trace.change(func(seen *requests) {
		seen.strangers = nil
		seen.confused = false
	})
	if o.proving, o.checked = false, 0; !o.unproven {
		return nil
	}
	ms.proofs.newProof.endWatch()
	outlets, err := state.Outlets()
	now := time.Now()
	others := slices.ContainsFunc(outlets, func(other store.Outlet) bool { return other.Name != o.Name() && other.Awaited.After(now) })
	o.proving = o.was == bmc.Off && o.CanCut() && !heard && !others
	return storeError(cmp.Or(err, state.SetOutlet(store.Outlet{Name: o.Name(), Awaited: now.Add(n.bootTimeout())})))
}

// noteAppeared stores what the appearance of the node's own machine shows, and adds that to its transition.
func (ms *manualStart) noteAppeared(next transition) (transition, error) {
	n := ms.node

	o, watch := &ms.outlet, &ms.proofs.newProof
	if !o.unproven {
		return next, nil
	}
	watch.mu.Lock()
	defer watch.mu.Unlock()
	record, seen := store.Outlet{Name: o.Name()}, n.trace.observed()
	switch others := ms.proofs.keepSuspects(seen.strangers); {
	case len(others) > 0:
		next.Message += "; its outlet stays unproven, because " + strings.Join(others, " and ") + " booted too"
		return next, storeError(ms.proofs.noteSecondMachine(n, others[0]))
	case o.proving && seen.caller != nil && !seen.confused && !n.env.active.asksForOutlet():
		record.Machine, record.Digest, record.Proven = n.machine.ID, o.Digest(), time.Now().UTC()
		o.mayCut, next.Message = true, next.Message+"; its outlet is now proven"
		ms.watchProof()
	default:
		next.Message += "; its outlet stays unproven"
	}
	return next, storeError(cmp.Or(n.machine.ForgetOutlet(n.env.opts.Store), n.env.opts.Store.SetOutlet(record)))
}

// asksForOutlet reports whether a person may be switching an unproven outlet, which could feed any machine.
func (an *activeNodes) asksForOutlet() bool {
	return slices.ContainsFunc(an.withOutlets(), func(n *node) bool { return AsksPerson(n.snapshot()) })
}

// noteRequest tells the nodes that wait for the machine of their outlet that another node's machine has asked for a script.
func (op *outletProofs) noteRequest(id string) {
	var asked bool
	if n := op.env.active.lookup(id); n != nil {
		heard, record := n.trace.hear(), n.snapshot()
		if asked = AsksPerson(record) && n.Power.Driver != ""; !asked && (heard || lifecycle.State(record.State).Between(lifecycle.Armed, lifecycle.Ready)) {
			return // it was on before, or its own run explains the request
		}
	}
	for _, n := range op.env.active.withOutlets() {
		if n.ID() == id || step(n.snapshot().Step) != stepSwitching {
			continue
		}
		n.trace.change(func(seen *requests) {
			seen.confused = seen.confused || asked
			if !asked && !slices.Contains(seen.strangers, id) {
				seen.strangers = append(slices.Clip(seen.strangers), id)
			}
		})
		n.trace.wake()
	}
	if !asked {
		op.revokeNewProof(id)
	}
}

// checkStrangers finds a machine that has appeared although its own outlet is off. Any other may just be rebooting, and is
// only blamed if the node's own machine stays away.
func (ms *manualStart) checkStrangers(ctx context.Context) error {
	strangers := ms.node.trace.observed().strangers
	for ; ms.outlet.hasTurn && ms.outlet.checked < len(strangers); ms.outlet.checked++ {
		if other, suspect := ms.proofs.suspect(strangers[ms.outlet.checked]); suspect && ms.proofs.outletIsOff(ctx, other) {
			return ms.wrongMachine(other)
		}
	}
	return nil
}

// suspect returns the node of a stranger, unless it is on hold. Then an earlier mistake may have left it in a boot loop.
func (op *outletProofs) suspect(id string) (inventory.Node, bool) {
	other, found := op.env.fleet.Node(id)
	known, err := machines.At(op.env.opts.Store, other)
	return other, found && (err != nil || known.Hold == nil)
}

// outletIsOff is false if that is unknown.
func (op *outletProofs) outletIsOff(ctx context.Context, n inventory.Node) bool {
	o, _ := power.OutletOf(op.env.opts.Outlets, n)
	if o == nil {
		return false
	}
	state, _ := o.State(ctx)
	return state == bmc.Off
}

// nothingAppeared ends an attempt in which the node's machine has not asked for its script.
func (ms *manualStart) nothingAppeared() (transition, error) {
	n := ms.node

	o, seen := &ms.outlet, n.trace.observed()
	if o.was == "" && n.snapshot().Attempts < n.env.budgets().Attempts {
		return transition{State: lifecycle.Pending, Message: "the interrupted run may not have switched its power; retrying"}, nil
	}
	for _, id := range seen.strangers {
		if other, suspect := ms.proofs.suspect(id); suspect && o.was != bmc.Unknown { // without a status, nothing says that power was switched
			return transition{}, ms.wrongMachine(other)
		}
	}
	if err := ms.disproveOutlet(); err != nil {
		return transition{}, storeError(err)
	}
	f := failed(api.CauseNotSwitchedOn, "%s was switched on, and the machine did not request its script within %s", o.Name(), n.bootTimeout())
	f.Hint = "check the cabling, that its firmware starts when the power comes, and that it boots from the network first; then retry"
	return transition{}, f
}

// wrongMachine holds both nodes, because nobody knows any more what their outlets feed (I1). The outlet stays on (I6).
func (ms *manualStart) wrongMachine(other inventory.Node) error {
	n := ms.node

	state := n.env.opts.Store
	reason := fmt.Sprintf("the outlet %s of %s was switched on, and the machine of %s booted", ms.outlet.Name(), n.ID(), other.ID())
	releases := make([]string, 0, 2)
	for _, one := range []inventory.Node{n.Node, other} {
		releases = append(releases, advice.Release.Of(one.Cluster, one.Name).String())
	}
	hint := "fix the cabling or power.parameters of both nodes, then run `" + strings.Join(releases, " && ") + "`"
	for _, one := range []inventory.Node{n.Node, other} {
		known, err := machines.At(state, one)
		if err == nil && (known.Hold == nil || known.Hold.MachineID() != known.ID) { // the boards of a chassis may share one
			err = machines.Hold(state, one, store.Hold{By: "run " + n.run.ID, Since: time.Now().UTC(), Reason: reason + ": fix the cabling or power.parameters"})
		}
		if err := cmp.Or(err, known.ForgetOutlet(state)); err != nil {
			return storeError(err)
		}
	}
	if err := state.SetOutlet(store.Outlet{Name: ms.outlet.Name()}); err != nil {
		return storeError(err)
	}
	return &Failure{Cause: api.CauseIdentity, Hold: true, Err: errors.New(reason + "; both nodes are on hold"), Hint: hint}
}

// disproveOutlet keeps the machine's proof if that is about another outlet than the node's.
func (ms *manualStart) disproveOutlet() error {
	n := ms.node

	outlets, err := n.env.opts.Store.Outlets()
	if slices.ContainsFunc(outlets, func(o store.Outlet) bool { return o.Name == ms.outlet.Name() && o.Machine == n.machine.ID }) {
		return n.machine.ForgetOutlet(n.env.opts.Store)
	}
	return err
}

// notItsOutlet is the failure of a node whose Talos answers while its outlet is off.
func (ms *manualStart) notItsOutlet(host string) error {
	if err := ms.disproveOutlet(); err != nil {
		return storeError(err)
	}
	f := held(api.CauseIdentity, "its Talos responds at %s, but its outlet %s is off", host, ms.outlet.Name())
	f.Hint = "fix the cabling or power.parameters, then retry"
	return f
}

// reviewTimeout limits reviewOutlets, so that a silent PDU does not delay a run.
const reviewTimeout = 30 * time.Second

// reviewOutlets deletes the proof of each outlet that is off while the Talos of its machine answers. That the node names another
// outlet is no evidence, because that may be the mistake.
func (op *outletProofs) reviewOutlets(ctx context.Context, plan Plan) error {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	for _, p := range plan.Nodes {
		if p.proof == nil || p.configured == nil && !p.empty {
			continue
		}
		user := slices.IndexFunc(plan.Nodes, func(other PlanNode) bool { return other.node.Power.Key() == p.proof.Name })
		if user < 0 || !op.outletIsOff(ctx, plan.Nodes[user].node) {
			continue
		}
		op.env.opts.Log.Warn("an outlet is no longer proven: its node runs while it is off", "node", p.node.ID(), "outlet", p.proof.Name)
		if err := op.env.opts.Store.SetOutlet(store.Outlet{Name: p.proof.Name}); err != nil {
			return err
		}
	}
	return nil
}

// storeError returns nil for nil.
func storeError(err error) error {
	if err == nil {
		return nil
	}
	return &lifecycle.StoreError{Err: err}
}
