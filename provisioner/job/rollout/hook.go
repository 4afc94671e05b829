package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// BegunHook is a hook whose step "before" has run, or may have run. Its step "after" must still run.
type BegunHook struct {
	Hook string `json:"hook"`
	// Node is the node that the hook is around. It is empty for a hook around the whole upgrade.
	Node string `json:"node,omitempty"`
}

// hookFinding returns the finding for a step that failed.
func (r *Runner) hookFinding(failed *guard.HookError) finding.Finding {
	return finding.Find(finding.CodeHookFailed, failed.Node, "%v", failed).About(r.o.Cluster, "")
}

// hookLedger keeps the begun hooks in the run.
type hookLedger struct{ r *Runner }

func (l hookLedger) Owed(context.Context) ([]guard.Hook, error) {
	return guard.Owed(l.r.currentRun().Begun), nil
}

func (l hookLedger) Note(ctx context.Context, hook guard.Hook, owed bool) error {
	return l.r.saveRun(ctx, func(run *Run) { run.Begun = guard.Noted(run.Begun, hook, owed) })
}

// beforeBatch runs the step "before" of each hook around the nodes of a batch. Before the first batch, it also runs those
// of the hooks around the upgrade. Nothing is done to the nodes until all steps have succeeded.
func (e *rollout) beforeBatch(ctx context.Context, batch []*node) error {
	if len(batch) == 0 || batch[0].task.Dead {
		return nil
	}
	if first := batch[0].record; first.Relieves && first.Disruption == DisruptionNone { // it takes nothing down, and a Job is a write
		return nil
	}
	if !e.hooksBegun {
		if err := e.runBeforeHooks(ctx, "", batch[0].record); err != nil {
			return err
		}
		e.hooksBegun = true
	}
	var group errgroup.Group
	for _, n := range batch {
		group.Go(func() error { return e.runBeforeHooks(ctx, n.record.Node, n.record) })
	}
	return group.Wait()
}

// runBeforeHooks runs the step "before" of each hook around a node, or around the upgrade if the name is empty. If a step
// fails, the record gets the reason.
func (r *Runner) runBeforeHooks(ctx context.Context, node string, record Record) error {
	err := guard.Before(ctx, r.o.Custom, hookLedger{r}, node)
	failed, is := errors.AsType[*guard.HookError](err)
	switch {
	case err != nil && errors.Is(err, ctx.Err()):
		return r.interrupted(err)
	case !is:
		return err
	}
	f := r.hookFinding(failed)
	if err := r.hold(ctx, []Record{record}, f); err != nil {
		return err
	}
	return Parked(r.o.Cluster, []finding.Finding{f})
}

// runAfterHooks runs the step "after" of each hook that was begun around a node. With an empty name, it does so for all
// hooks that are left. If a step fails, the hook stays begun, and the step runs again at the end.
func (r *Runner) runAfterHooks(ctx context.Context, node string) (failures []finding.Finding, err error) {
	err = guard.After(ctx, r.o.Custom, hookLedger{r}, node, func(failed *guard.HookError) error {
		f := r.hookFinding(failed)
		failures = append(failures, f)
		return r.publish(ctx, store.Event{Run: r.currentRun().ID, Cluster: r.o.Cluster, State: string(lifecycle.Failed), Message: "a hook failed afterwards", Error: f.Text, Hint: f.Hint})
	})
	return failures, err
}

// endHooks runs the steps "after" that are left at the end of a run. The run fails if one of them fails. ended is the error
// of the run so far.
func (r *Runner) endHooks(ctx context.Context, ended error) ([]finding.Finding, error) {
	failures, err := r.runAfterHooks(ctx, "")
	if err == nil && len(failures) > 0 {
		err = fmt.Errorf("cluster %s: %w: %s", r.o.Cluster, ErrHook, textOf(failures))
	}
	switch {
	case err == nil:
		err = ended
	case ended != nil:
		err = fmt.Errorf("%w; %w", ended, err)
	}
	return failures, err
}

// announce publishes an event for each of some nodes, without changing their records.
func (r *Runner) announce(ctx context.Context, nodes []Record, message string) error {
	for _, n := range nodes {
		err := r.publish(ctx, store.Event{Run: n.Run, Cluster: n.Cluster, Node: n.Node, State: string(n.State), Previous: string(n.State), Message: message})
		if err != nil {
			return err
		}
	}
	return nil
}

// publish stores an event, and then publishes it.
func (r *Runner) publish(ctx context.Context, e store.Event) error {
	e.Time = time.Now().UTC()
	if err := r.o.Store.Tell(context.WithoutCancel(ctx), e); err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	r.o.Publish(e)
	return nil
}

// hold stores in the records of untouched nodes why the upgrade stopped. The record of a touched node must not change,
// because --continue needs it. The error of the run has the reason too.
func (r *Runner) hold(ctx context.Context, nodes []Record, why finding.Finding) error {
	for _, record := range nodes {
		if record.touched() {
			continue
		}
		n := node{r: r, record: record}
		err := n.update(ctx, func(r *Record) {
			r.State, r.Step, r.Message, r.Error, r.Hint = lifecycle.Held, "", ErrParked.Error(), why.Text, why.Hint
			r.ForHold = false
		})
		if err != nil {
			return err
		}
	}
	return nil
}
