package upgrade

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/lifecycle"
)

// heldError says that somebody holds a node.
type heldError struct{ cluster, node, by string }

func (h *heldError) Error() string {
	return fmt.Sprintf("upgrade %s: %v: the upgrade of %s is unfinished, but %s; release it, or leave it out with --exclude", h.cluster, ErrParked, h.node, h.by)
}
func (h *heldError) Unwrap() error { return ErrParked }

// requireNotHeld reads the holds anew.
func (r *Runner) requireNotHeld(ctx context.Context, node string) error {
	members, err := r.o.Members(ctx)
	if err != nil {
		return fmt.Errorf("list the nodes of %s: %w", r.o.Cluster, err)
	}
	for _, m := range members {
		if m.Name == node && m.Held != "" {
			return &heldError{r.o.Cluster, node, m.Held}
		}
	}
	return nil
}

// requireWanted returns an error if nobody asks for the change of a node any more (I17).
func (r *Runner) requireWanted(ctx context.Context, record Record) error {
	if r.o.Wanted == nil {
		return nil
	}
	if err := r.o.Wanted(ctx, record); err != nil {
		return fmt.Errorf("upgrade %s: %w: %w", r.o.Cluster, ErrWithdrawn, err)
	}
	return nil
}

// mayBegin returns an error if a task is not wanted, or no window is open for it.
func (r *Runner) mayBegin(ctx context.Context, t Task) error {
	if err := r.requireWanted(ctx, t.Record); err != nil || t.Dead {
		return err
	}
	return r.requireWindow()
}

// objection returns the reason not to take the next step. A hold stops every step. A node whose change is not applied
// yet must still be wanted, and an untouched one needs an open window.
func (n *node) objection(ctx context.Context) error {
	err := n.r.requireNotHeld(ctx, n.record.Node)
	switch {
	case err != nil:
		return err
	case !n.record.touched():
		return n.r.mayBegin(ctx, n.task)
	case !n.record.applied():
		return n.r.requireWanted(ctx, n.record)
	}
	return nil
}

// guarded looks for an objection right before a step that changes the node, because hooks, drains and waits take long.
func guarded(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if objection := n.objection(ctx); objection != nil {
			return n.stopFor(ctx, objection)
		}
		return step(ctx, n)
	}
}

// stopFor ends the task of a node because of an objection. A step that waits before its order asks for one again.
func (n *node) stopFor(ctx context.Context, objection error) (transition, error) {
	switch {
	case ctx.Err() != nil, lifecycle.IsStoreError(objection):
		return transition{}, objection
	case n.record.touched() && !errors.Is(objection, ErrWithdrawn):
		n.over, n.stopped = true, objection
		return transition{State: n.record.State, Step: lifecycle.Step(n.record.Step), Message: "stops here: " + objection.Error()}, nil
	}
	return n.giveBack(ctx, objection)
}

// giveBack ends the task of a node that is not changed yet. After a hold, the run goes on with the other nodes.
func (n *node) giveBack(ctx context.Context, objection error) (transition, error) {
	if err := n.uncordon(ctx); err != nil {
		return transition{}, err
	}
	if _, err := n.r.runAfterHooks(ctx, n.record.Node); err != nil {
		return transition{}, err
	}
	n.over = true
	if held, ok := errors.AsType[*heldError](objection); ok {
		return heldFor([]Finding{Find(CodeHeld, held.node, "%s", held.by)}), nil
	}
	n.stopped = objection
	return transition{State: Pending, Message: "stays as it is: " + objection.Error(), Change: func(r *Record) { r.Cordoned = false }}, nil
}
