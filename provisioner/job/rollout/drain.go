package rollout

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// object returns the Node object of the node.
func (n *node) object() guard.Node {
	t := n.r.o.Timeouts
	return guard.Node{
		API: n.r.o.Kubernetes, Name: n.record.KubernetesName, Patience: t.Gate, Call: t.Call, Poll: t.Poll,
		IgnoresWorkloads: n.r.o.NoWorkloadWait || n.record.Repair, // I24
		StartTimeout:     t.Verify,
		Returns:          n.record.Disruption != DisruptionRemoval,
		OthersAway:       n.r.isAnyNodeDown,
	}
}

// cordon prevents new pods on the node.
func cordon(ctx context.Context, n *node) (transition, error) {
	if n.record.KubernetesName == "" {
		return transition{State: lifecycle.Cordoned, Message: kinds.NotCordoned}, nil
	}
	err := n.enterStep(ctx, stepCordoning, "cordoning "+n.record.KubernetesName, func(r *Record) { r.Cordoned = true })
	if err != nil {
		return transition{}, err
	}
	ours, err := n.object().Cordon(ctx, n.record.Run, n.record.fill(n.r.o.Software.kind().Cordon))
	if err != nil {
		return transition{}, Failure(VerdictCordon, "%w", err)
	}
	message := "cordoned"
	if !ours {
		message = "someone else cordoned it, so it will stay cordoned"
	}
	return transition{State: lifecycle.Cordoned, Message: message, Change: func(r *Record) { r.Cordoned = ours }}, nil
}

// drain evicts the pods before anything is installed. If the drain failed after the installation, the node would
// run one version and boot another (home-operations/tuppr#575).
func drain(ctx context.Context, n *node) (transition, error) {
	if n.record.KubernetesName == "" {
		return transition{State: lifecycle.Drained, Message: kinds.NotDrained}, nil
	}
	var message string
	evict := func(ctx context.Context) (err error) {
		message, err = n.object().Drain(ctx, n.r.o.Timeouts.Drain,
			func(message string) error { return n.enterStep(ctx, stepDraining, message, nil) },
			func(line string) { n.r.o.Line(n.record.Node, line) })
		return err
	}
	// A budget may delay evictions for minutes, and a hold or a revert must stop them.
	var objection error
	cordoned := *n // the drain changes the record
	stopped, err := lifecycle.AwaitUnless(ctx, evict, n.r.o.Timeouts.Poll, n.r.o.Timeouts.Poll, func(ctx context.Context) bool {
		objection = cordoned.objection(ctx)
		return errors.As(objection, new(*heldError)) || errors.As(objection, new(refusedError))
	})
	if stopped {
		return n.stopFor(ctx, objection)
	}
	if err != nil && !lifecycle.IsStoreError(err) {
		err = n.undoDrain(ctx, err)
	}
	return transition{State: lifecycle.Drained, Message: message}, err
}

// isAnyNodeDown leaves out the nodes that wait for their drains or their workloads, or two would wait for each other.
func (r *Runner) isAnyNodeDown() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	for name, unavailable := range r.unavailable {
		if unavailable && slices.Contains([]lifecycle.State{lifecycle.Drained, lifecycle.Upgrading, lifecycle.Rebooting, lifecycle.Verifying}, r.latest[name].State) {
			return true
		}
	}

	return false
}

// undoDrain lets a node whose drain cannot end take its pods back (I27), and returns its failure. The next attempt is a new
// turn. A node that an earlier turn has broken stays cordoned.
func (n *node) undoDrain(ctx context.Context, cause error) error {
	if ctx.Err() != nil || n.record.Repair || n.record.Repeated || !n.record.Cordoned {
		return Failure(VerdictDrain, "%w", cause)
	}

	// After a kill, this step cordons the node again.
	undoing := transition{State: lifecycle.Gated, Step: stepCordoning, Message: "uncordoning it, because its drain cannot end: " + cause.Error()}
	if err := n.enter(ctx, undoing); err != nil {
		return err
	}
	if err := n.object().Uncordon(ctx); err != nil {
		return Failure(VerdictDrain, "%w; it is still cordoned: %w", cause, err)
	}

	outcome := "it is schedulable again"
	err := n.awaitWorkloads(ctx)
	if short, timedOut := errors.AsType[*guard.WorkloadError](err); timedOut {
		outcome += ", but " + short.Problem
	} else if err != nil {
		return err
	}

	undone := transition{State: lifecycle.Gated, Message: outcome, Change: func(r *Record) { r.Cordoned = false }}
	if err := n.enter(ctx, undone); err != nil {
		return err
	}

	return Failure(VerdictDrain, "%w; %s", cause, outcome)
}
