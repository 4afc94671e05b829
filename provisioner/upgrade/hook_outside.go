package upgrade

import (
	"context"
	"errors"
	"time"
)

// BeginHooks runs the step "before" of each hook around a node, for work that is no rollout. With an empty name, it runs
// those around the whole work. The store of the options keeps which steps "after" are owed, so calls for one cluster must
// not overlap.
func BeginHooks(ctx context.Context, o Options, node string) error {
	r, err := hookRunner(ctx, o)
	if err != nil {
		return err
	}
	err = r.runBeforeHooks(ctx, node, Record{State: Cordoned}) // the record of a touched node is not written
	if p, is := errors.AsType[*parked](err); is {
		return errors.New(textOf(p.found))
	}
	return err
}

// EndHooks runs the steps "after" that are owed for a node. With an empty name, it runs all that are left.
func EndHooks(ctx context.Context, o Options, node string) error {
	r, err := hookRunner(context.WithoutCancel(ctx), o)
	if err != nil {
		return err
	}
	failures, err := r.runAfterHooks(ctx, node)
	if err == nil && len(failures) > 0 {
		return errors.New(textOf(failures))
	}
	return err
}

func hookRunner(ctx context.Context, o Options) (*Runner, error) {
	run, found, err := o.Store.Run(ctx, o.Cluster)
	if !found {
		run = Run{Cluster: o.Cluster, Software: o.Software, Started: time.Now()}
	}
	run.ID = o.RunID
	return &Runner{o: o, run: run}, err
}
