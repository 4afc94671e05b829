package install

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/safety/guard"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// runHooks are the hooks of a run. The lock keeps their steps apart.
type runHooks struct {
	sync.Mutex
	// begun means that the hooks around the whole run have run.
	begun bool
}

// beginHooks runs the steps "before" for a node whose checks have just passed, unless this process has done so.
func (n *node) beginHooks(ctx context.Context) error {
	defer func() { n.guards.checked = time.Now() }()
	if n.guards.hooked {
		return nil
	}
	g, err := n.c.guardsOf(ctx, n.run.Run)
	if err != nil {
		return err
	}
	hooks := &n.run.hooks
	hooks.Lock()
	defer hooks.Unlock()
	if !hooks.begun {
		err = guard.Before(ctx, g.Custom, g.Hooks, "")
	}
	if err == nil {
		hooks.begun, err = true, guard.Before(ctx, g.Custom, g.Hooks, n.Name)
	}
	if n.guards.hooked = err == nil; err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return &Failure{Cause: CauseGuard, Hold: true, Err: err, Hint: "fix the hook and retry; " + switchOffHint}
}

// endHooks runs the steps "after" that are owed for a node, or with an empty name all that are left.
func (c *Controller) endHooks(ctx context.Context, r *run, node string) error {
	if c.current().Guards == nil || !r.reinstalls {
		return nil
	}
	g, err := c.guardsOf(context.WithoutCancel(ctx), r.Run)
	if err != nil {
		return err
	}
	r.hooks.Lock()
	defer r.hooks.Unlock()
	var failures error
	err = guard.After(ctx, g.Custom, g.Hooks, node, func(failed *guard.HookError) error {
		failures = errors.Join(failures, failed)
		f := upgrade.Find(upgrade.CodeHookFailed, failed.Node, "%v", failed)
		return c.announce(r, store.Event{State: string(Failed), Message: "a hook failed afterwards", Error: f.Text, Hint: f.About(r.Cluster, "").Hint})
	})
	return errors.Join(err, failures)
}

// announce stores and publishes an event about the cluster of a run.
func (c *Controller) announce(r *run, e store.Event) error {
	e.Time, e.Run, e.Cluster = time.Now().UTC(), r.ID, r.Cluster
	if err := c.opts.Store.Tell(e); err != nil {
		return err
	}
	c.publish(e)
	return nil
}
