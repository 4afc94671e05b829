package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// heldError says that somebody holds a node.
type heldError struct{ cluster, node, by string }

func (h *heldError) Error() string {
	return fmt.Sprintf("cluster %s: %v: the rollout on %s is unfinished, but %s; release it, or skip it with --exclude", h.cluster, ErrParked, h.node, h.by)
}
func (h *heldError) Unwrap() error { return ErrParked }

// Finding lets the daemon name the command that releases the node.
func (h *heldError) Finding() finding.Finding {
	return finding.Find(finding.CodeHeld, h.node, "%s", h.by).About(h.cluster, "")
}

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

// mayBegin returns an error if a task is not authorized.
func (r *Runner) mayBegin(ctx context.Context, t Task) error {
	return r.authorize(ctx, t, time.Time{}, approval.Now{})
}

// objection returns the reason not to take the next step. A hold stops every step. A node whose change is applied must be
// finished, and every other one needs an authorization.
func (n *node) objection(ctx context.Context) error {
	err := n.r.requireNotHeld(ctx, n.record.Node)
	switch {
	case err != nil, n.record.applied():
		return err
	case !n.record.touched():
		return n.r.mayBegin(ctx, n.task)
	}
	return n.r.authorize(ctx, Task{Record: n.record, Dead: n.task.Dead}, n.began, approval.Now{})
}

// regate asks the cluster's guards for a task that an earlier process has begun. It does not wait, because the node's own
// drain may fail a check. The node is given back instead, and waits for a new turn.
func (n *node) regate(ctx context.Context) error {
	if !n.ungated || n.record.applied() || n.record.Repeated || n.record.Repair {
		return nil
	}
	n.ungated = false
	found, err := n.r.unhealthy(ctx, "")
	if err != nil {
		return err
	}
	now := approval.Now{Unhealthy: textsOf(found)}
	for _, o := range n.r.findObstacles(ctx, []Record{n.record}, !n.task.Dead) {
		now.FailedChecks = append(now.FailedChecks, o.finding.Text)
	}
	return n.r.authorize(ctx, n.task, n.began, now)
}

// whileHealthy lets a drained node go down only while the rest of the cluster is healthy, because the gate was long ago.
// The user's checks are not repeated: a drain and the hooks may fail them on purpose.
func whileHealthy(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if n.record.State == lifecycle.Upgrading && !n.resumed { // it was asked right before the installation
			return guarded(step)(ctx, n)
		}
		found, err := n.r.await(ctx, func() ([]finding.Finding, bool, error) {
			if n.record.applied() {
				if seen := n.r.inspect(ctx, n.record.Host); !seen.Reached || booted(n.record, seen) { // it has gone down already
					return nil, false, nil
				}
			}
			found, err := n.unhealthy(ctx, "")
			return found, false, err
		})
		if err != nil {
			return transition{}, err
		}
		if objection := n.objectionFor(ctx, found); objection != nil {
			return n.stopFor(ctx, objection)
		}
		return guarded(step)(ctx, n)
	}
}

// objectionFor returns the reason against the next step, if there are findings against the cluster's health. The run parks,
// unless the node is unchanged and there is a more lasting reason.
func (n *node) objectionFor(ctx context.Context, found []finding.Finding) error {
	if len(found) == 0 {
		return nil
	}
	err := n.r.authorize(ctx, Task{Record: n.record, Dead: n.task.Dead}, n.began, approval.Now{Unhealthy: textsOf(found)})
	if errors.Is(err, ErrParked) || err != nil && n.record.applied() {
		return Parked(n.r.o.Cluster, found)
	}
	return err
}

// guarded looks for an objection right before a step that changes the node, because hooks, drains and waits take long.
func guarded(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		objection := n.objection(ctx)
		if objection == nil && n.ungated {
			objection = cmp.Or(n.regate(ctx), n.objection(ctx))
		}
		if objection != nil {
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
	case n.record.touched() && !n.mayGiveBack(objection):
		n.over, n.stopped = true, objection
		return transition{State: n.record.State, Step: lifecycle.Step(n.record.Step), Message: "stopping: " + objection.Error()}, nil
	}
	return n.giveBack(ctx, objection)
}

// mayGiveBack reports whether a node that was cordoned takes pods again because of an objection. A held one stays as it is.
func (n *node) mayGiveBack(objection error) bool {
	if n.record.applied() || n.record.Repeated && !errors.Is(objection, ErrWithdrawn) {
		return false
	}
	return errors.As(objection, new(refusedError)) || errors.As(objection, new(*parked))
}

// giveBack ends the task of a node that is not changed yet. After a hold or an exclusion, the run goes on with the other
// nodes, and after a failed guard it waits at the gate.
func (n *node) giveBack(ctx context.Context, objection error) (transition, error) {
	if err := n.uncordon(ctx); err != nil {
		return transition{}, err
	}
	if _, err := n.r.runAfterHooks(ctx, n.record.Node); err != nil {
		return transition{}, err
	}
	n.over = true
	if held, ok := errors.AsType[*heldError](objection); ok {
		return heldFor([]finding.Finding{held.Finding()}), nil
	}
	refused, is := errors.AsType[refusedError](objection)
	if !is || refused.Code != approval.CodeExcluded && !errors.Is(refused, ErrParked) {
		n.stopped = objection
	}
	if n.stopped == nil && n.record.Cordoned {
		if err := n.awaitEvictedPods(ctx); err != nil {
			return transition{}, err
		}
	}
	return transition{State: lifecycle.Pending, Message: kinds.GivenBack + objection.Error(), Change: func(r *Record) { r.Cordoned = false }}, nil
}
