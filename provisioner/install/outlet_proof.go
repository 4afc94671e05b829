package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/safety/power"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
)

// An outlet is proven to feed a machine if it was off, a run switched it on, and that machine then asked for its script.
// Two swapped outlets that are switched on together would both pass. So unproven outlets take turns, and there is no
// proof while anything else may explain the request. Evidence to the contrary deletes a proof.

// takeOutletTurn waits until no other node waits for the machine of an unproven outlet.
func (n *node) takeOutletTurn(ctx context.Context) error {
	if !n.c.outletTurn.TryAcquire(1) {
		if err := n.tell("waiting for its turn: unproven outlets are switched on one at a time"); err != nil {
			return err
		}
		if err := n.c.outletTurn.Acquire(ctx, 1); err != nil {
			return err
		}
	}
	n.outlet.hasTurn = true
	return n.c.newProof.awaitQuiet(ctx)
}

func (n *node) endOutletTurn() {
	if n.outlet.hasTurn {
		n.outlet.hasTurn = false
		n.c.outletTurn.Release(1)
	}
}

// beginWatch comes directly before the power-on. The state notes an unproven outlet first, because its machine may appear
// only after this process has died (I8).
func (n *node) beginWatch() error {
	o, state := &n.outlet, n.c.opts.Store
	n.mu.Lock()
	heard := n.heard
	n.seen.strangers, n.seen.confused = nil, false
	n.mu.Unlock()
	if o.proving, o.checked = false, 0; !o.unproven {
		return nil
	}
	n.c.newProof.endWatch()
	outlets, err := state.Outlets()
	now := time.Now()
	others := slices.ContainsFunc(outlets, func(other store.Outlet) bool { return other.Name != o.Name() && other.Awaited.After(now) })
	o.proving = o.was == bmc.Off && o.CanCut() && !heard && !others
	return storeError(cmp.Or(err, state.SetOutlet(store.Outlet{Name: o.Name(), Awaited: now.Add(n.bootTimeout())})))
}

// noteAppeared stores what the appearance of the node's own machine shows, and adds that to its transition.
func (n *node) noteAppeared(next transition) (transition, error) {
	o, watch := &n.outlet, &n.c.newProof
	if !o.unproven {
		return next, nil
	}
	watch.mu.Lock()
	defer watch.mu.Unlock()
	record, seen := store.Outlet{Name: o.Name()}, n.observed()
	switch others := n.c.keepSuspects(seen.strangers); {
	case len(others) > 0:
		next.Message += "; its outlet stays unproven, because " + strings.Join(others, " and ") + " booted too"
		return next, storeError(n.c.noteSecondMachine(n, others[0]))
	case o.proving && seen.caller != nil && !seen.confused && !n.c.asksForOutlet():
		record.Machine, record.Digest, record.Proven = n.machine.ID, o.Digest(), time.Now().UTC()
		o.mayCut, next.Message = true, next.Message+"; its outlet is now proven"
		n.watchProof()
	default:
		next.Message += "; its outlet stays unproven"
	}
	return next, storeError(cmp.Or(n.machine.ForgetOutlet(n.c.opts.Store), n.c.opts.Store.SetOutlet(record)))
}

// asksForOutlet reports whether a person may be switching an unproven outlet, which could feed any machine.
func (c *Controller) asksForOutlet() bool {
	return slices.ContainsFunc(c.withOutlets(), func(n *node) bool { return AsksPerson(n.snapshot()) })
}

// withOutlets returns the nodes of all runs that have a power driver.
func (c *Controller) withOutlets() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.switched)
}

// noteRequest tells the nodes that wait for the machine of their outlet that another node's machine has asked for a script.
func (c *Controller) noteRequest(id string) {
	var asked bool
	if n := c.lookup(id); n != nil {
		n.mu.Lock()
		heard, record := n.heard, n.record
		n.heard = true
		n.mu.Unlock()
		if asked = AsksPerson(record) && n.Power.Driver != ""; !asked && (heard || State(record.State).Between(Armed, Ready)) {
			return // it was on before, or its own run explains the request
		}
	}
	for _, n := range c.withOutlets() {
		if n.ID() == id || step(n.snapshot().Step) != stepSwitching {
			continue
		}
		n.mu.Lock()
		if n.seen.confused = n.seen.confused || asked; !asked && !slices.Contains(n.seen.strangers, id) {
			n.seen.strangers = append(slices.Clip(n.seen.strangers), id)
		}
		n.mu.Unlock()
		n.wake()
	}
	if !asked {
		c.revokeNewProof(id)
	}
}

// checkStrangers finds a machine that has appeared although its own outlet is off. Any other may just be rebooting, and is
// only blamed if the node's own machine stays away.
func (n *node) checkStrangers(ctx context.Context) error {
	strangers := n.observed().strangers
	for ; n.outlet.hasTurn && n.outlet.checked < len(strangers); n.outlet.checked++ {
		if other, suspect := n.c.suspect(strangers[n.outlet.checked]); suspect && n.c.outletIsOff(ctx, other) {
			return n.wrongMachine(other)
		}
	}
	return nil
}

// suspect returns the node of a stranger, unless it is on hold. Then an earlier mistake may have left it in a boot loop.
func (c *Controller) suspect(id string) (inventory.Node, bool) {
	other, found := c.fleet.Node(id)
	known, err := machines.At(c.opts.Store, other)
	return other, found && (err != nil || known.Hold == nil)
}

// outletIsOff is false if that is unknown.
func (c *Controller) outletIsOff(ctx context.Context, n inventory.Node) bool {
	o, _ := power.OutletOf(c.opts.Outlets, n)
	if o == nil {
		return false
	}
	state, _ := o.State(ctx)
	return state == bmc.Off
}

// nothingAppeared ends an attempt in which the node's machine has not asked for its script.
func (n *node) nothingAppeared() (transition, error) {
	o, seen := &n.outlet, n.observed()
	if o.was == "" && n.snapshot().Attempts < n.c.budgets().Attempts {
		return transition{State: Pending, Message: "the interrupted run may not have switched its power; retrying"}, nil
	}
	for _, id := range seen.strangers {
		if other, suspect := n.c.suspect(id); suspect && o.was != bmc.Unknown { // without a status, nothing says that power was switched
			return transition{}, n.wrongMachine(other)
		}
	}
	if err := n.disproveOutlet(); err != nil {
		return transition{}, storeError(err)
	}
	f := failed(CauseNotSwitchedOn, "%s was switched on, and the machine did not request its script within %s", o.Name(), n.bootTimeout())
	f.Hint = "check the cabling, that its firmware starts when the power comes, and that it boots from the network first; then retry"
	return transition{}, f
}

// wrongMachine holds both nodes, because nobody knows any more what their outlets feed (I1). The outlet stays on (I6).
func (n *node) wrongMachine(other inventory.Node) error {
	state := n.c.opts.Store
	reason := fmt.Sprintf("the outlet %s of %s was switched on, and the machine of %s booted", n.outlet.Name(), n.ID(), other.ID())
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
	if err := state.SetOutlet(store.Outlet{Name: n.outlet.Name()}); err != nil {
		return storeError(err)
	}
	return &Failure{Cause: CauseIdentity, Hold: true, Err: errors.New(reason + "; both nodes are on hold"), Hint: hint}
}

// disproveOutlet keeps the machine's proof if that is about another outlet than the node's.
func (n *node) disproveOutlet() error {
	outlets, err := n.c.opts.Store.Outlets()
	if slices.ContainsFunc(outlets, func(o store.Outlet) bool { return o.Name == n.outlet.Name() && o.Machine == n.machine.ID }) {
		return n.machine.ForgetOutlet(n.c.opts.Store)
	}
	return err
}

// notItsOutlet is the failure of a node whose Talos answers while its outlet is off.
func (n *node) notItsOutlet(host string) error {
	if err := n.disproveOutlet(); err != nil {
		return storeError(err)
	}
	f := held(CauseIdentity, "its Talos responds at %s, but its outlet %s is off", host, n.outlet.Name())
	f.Hint = "fix the cabling or power.parameters, then retry"
	return f
}

// reviewTimeout limits reviewOutlets, so that a silent PDU does not delay a run.
const reviewTimeout = 30 * time.Second

// reviewOutlets deletes the proof of each outlet that is off while the Talos of its machine answers. That the node names another
// outlet is no evidence, because that may be the mistake.
func (c *Controller) reviewOutlets(ctx context.Context, plan Plan) error {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	for _, p := range plan.Nodes {
		if p.proof == nil || p.configured == nil && !p.empty {
			continue
		}
		user := slices.IndexFunc(plan.Nodes, func(other PlanNode) bool { return other.node.Power.Key() == p.proof.Name })
		if user < 0 || !c.outletIsOff(ctx, plan.Nodes[user].node) {
			continue
		}
		c.opts.Log.Warn("an outlet is no longer proven: its node runs while it is off", "node", p.node.ID(), "outlet", p.proof.Name)
		if err := c.opts.Store.SetOutlet(store.Outlet{Name: p.proof.Name}); err != nil {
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
