package install

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// runHooks are the hooks of a run. The lock keeps their steps apart.
type runHooks struct {
	sync.Mutex
	// begun means that the hooks around the whole run have run.
	begun bool
}

// beginHooks runs the steps "before" for a node whose checks have just passed, unless this process has done so.
func (sg *serviceGuards) beginHooks(ctx context.Context) error {
	n := sg.node

	defer func() { sg.checked = time.Now() }()
	if sg.hooked {
		return nil
	}
	g, err := n.env.guardsOf(ctx, n.run.Run)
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
	if sg.hooked = err == nil; err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return &Failure{Cause: api.CauseGuard, Hold: true, Err: err, Hint: "fix the hook and retry; " + switchOffHint}
}

// endHooks runs the steps "after" that are owed for a node, or with an empty name all that are left.
func (env *environment) endHooks(ctx context.Context, r *run, node string) error {
	if env.current().Guards == nil || !r.reinstalls {
		return nil
	}
	g, err := env.guardsOf(context.WithoutCancel(ctx), r.Run)
	if err != nil {
		return err
	}
	r.hooks.Lock()
	defer r.hooks.Unlock()
	var failures error
	err = guard.After(ctx, g.Custom, g.Hooks, node, func(failed *guard.HookError) error {
		failures = errors.Join(failures, failed)
		f := finding.Find(finding.CodeHookFailed, failed.Node, "%v", failed)
		return env.announce(r, store.Event{State: string(lifecycle.Failed), Message: "a hook failed afterwards", Error: f.Text, Hint: f.About(r.Cluster, "").Hint})
	})
	return errors.Join(err, failures)
}
