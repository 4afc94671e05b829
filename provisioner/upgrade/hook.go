package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
)

// BegunHook is a hook whose step "before" has run, or may have run. Its step "after" must still run.
type BegunHook struct {
	Hook string `json:"hook"`
	// Node is the node that the hook is around. It is empty for a hook around the whole upgrade.
	Node string `json:"node,omitempty"`
}

// failed returns the finding for a step that failed.
func (b BegunHook) failed(step string, err error) Finding {
	return Find(CodeHookFailed, b.Node, "the hook %s %s %s failed: %v", b.Hook, step, cmp.Or(b.Node, "the upgrade"), err)
}

// beforeBatch runs the step "before" of each hook around the nodes of a batch. Before the first batch, it also runs those
// of the hooks around the upgrade. Nothing is done to the nodes until all steps have succeeded.
func (e *rollout) beforeBatch(ctx context.Context, batch []*node) error {
	if len(batch) == 0 || batch[0].task.Dead {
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

// runBeforeHooks runs the step "before" of each hook around a node, or around the upgrade if the name is empty. A hook is
// stored as begun before its step runs. Its step "after" will then run, whatever happens (I8). If a step fails, the
// record gets the reason.
func (r *Runner) runBeforeHooks(ctx context.Context, node string, record Record) error {
	for _, name := range r.o.Custom.Around(node) {
		hook := BegunHook{name, node}
		err := r.saveRun(ctx, func(run *Run) { run.Begun = append(without(run.Begun, hook), hook) })
		if err != nil {
			return err
		}
		err = r.o.Custom.Before(ctx, name, node)
		if ctx.Err() != nil {
			return r.interrupted(ctx.Err())
		}
		if err != nil {
			f := hook.failed("before", err)
			if err := r.hold(ctx, []Record{record}, f); err != nil {
				return err
			}
			return Parked(r.o.Cluster, []Finding{f})
		}
	}
	return nil
}

// runAfterHooks runs the step "after" of each hook that was begun around a node, the last one first. With an empty name,
// it does so for all hooks that are left. If a step fails, the hook stays begun, and the step runs again at the end.
func (r *Runner) runAfterHooks(ctx context.Context, node string) (failures []Finding, err error) {
	ctx = context.WithoutCancel(ctx) // the steps must also run after an interruption, and each has its own time limit
	run := r.currentRun()
	for _, hook := range slices.Backward(run.Begun) {
		if node != "" && hook.Node != node {
			continue
		}
		known := slices.Contains(r.o.Custom.Around(hook.Node), hook.Hook)
		failure := errors.New("the configuration no longer has this hook: undo by hand what it did")
		if known {
			failure = r.o.Custom.After(ctx, hook.Hook, hook.Node)
		}
		if failure != nil {
			f := hook.failed("after", failure)
			failures = append(failures, f)
			err := r.publish(ctx, store.Event{Run: run.ID, Cluster: r.o.Cluster, State: string(Failed), Message: "a hook failed afterwards", Error: f.Text, Hint: f.Hint})
			if err != nil {
				return failures, err
			}
		}
		if failure == nil || !known {
			if err := r.saveRun(ctx, func(run *Run) { run.Begun = without(run.Begun, hook) }); err != nil {
				return failures, err
			}
		}
	}
	return failures, nil
}

// endHooks runs the steps "after" that are left at the end of a run. The run fails if one of them fails. ended is the error
// of the run so far.
func (r *Runner) endHooks(ctx context.Context, ended error) ([]Finding, error) {
	failures, err := r.runAfterHooks(ctx, "")
	if err == nil && len(failures) > 0 {
		err = fmt.Errorf("upgrade %s: %w: %s", r.o.Cluster, ErrHook, textOf(failures))
	}
	switch {
	case err == nil:
		err = ended
	case ended != nil:
		err = fmt.Errorf("%w; %w", ended, err)
	}
	return failures, err
}

func without(begun []BegunHook, hook BegunHook) []BegunHook {
	return slices.DeleteFunc(begun, func(b BegunHook) bool { return b == hook })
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
func (r *Runner) hold(ctx context.Context, nodes []Record, why Finding) error {
	for _, record := range nodes {
		if record.touched() {
			continue
		}
		n := node{r: r, record: record}
		err := n.update(ctx, func(r *Record) {
			r.State, r.Step, r.Message, r.Error, r.Hint = Held, "", "the upgrade does not continue", why.Text, why.Hint
		})
		if err != nil {
			return err
		}
	}
	return nil
}
