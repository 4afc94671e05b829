package remove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Run carries out the last plan. Its error wraps rollout.ErrFailed only if the node has not come back from its reboot as it should.
func (w *Wipe) Run(ctx context.Context) error {
	switch {
	case len(w.consent.Data.Disks) == 0:
		return errors.New("the wipe has no plan with a disk")
	case w.machine.System == observation.Maintenance:
		return w.runInMaintenance(ctx)
	case w.reboot != nil:
		if err := w.runReboot(ctx); err != nil {
			return err
		}
	}
	change := &wipeChange{w: w}
	result, err := w.roll(ctx, change, w.u.ListMembers)
	switch cause := context.Cause(w.u.Ctx); {
	case err != nil && cause != nil && !errors.Is(cause, context.Canceled):
		return fmt.Errorf("%s: %w", w.node.Name, cause)
	case errors.Is(err, rollout.ErrFailed):
		return cmp.Or(change.failure, fmt.Errorf("%s: %s", w.node.Name, result.Nodes[0].Error))
	}
	return err
}

// runInMaintenance needs none of the loop's guards, because the machine is no part of a cluster.
func (w *Wipe) runInMaintenance(ctx context.Context) error {
	release, err := w.live.Claim(ctx, "wipe of "+w.node.ID())
	if err != nil {
		return err
	}
	return errors.Join(w.wipe(ctx), release(context.WithoutCancel(ctx)))
}

func (w *Wipe) wipe(ctx context.Context) error {
	consent := w.consent
	consent.Data.Reboot = false
	switch err := w.wipeInPlace(ctx, w.machine.Host, consent); {
	case errors.As(err, new(preflight.Refusal)) && w.reboot == nil:
		return live.Refused(fmt.Sprintf("refused, and nothing was wiped: %s: %v", w.node.Name, err))
	case errors.As(err, new(*diskwipe.FailedError)):
		return fmt.Errorf("%s: %w; if the disk is broken, destroy it, and give the wipe up with `%s`", w.node.Name, err, kinds.GiveUpCommand(w.node.Cluster, w.id))
	case err != nil:
		return fmt.Errorf("%s: wipe %s: %w", w.node.Name, diskwipe.Names(consent.Data.Disks), err)
	}
	return nil
}

// runReboot replaces the order to reboot by a reset of the busy disks.
func (w *Wipe) runReboot(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.reboot.Ctx, cancel)()
	consent := w.consent
	_, consent.Data = consent.Data.Split(w.machine)
	w.reboot.OrderReboot = func() error { // it takes several calls, each with its own timeout
		permit, err := w.permitStep(ctx, w.machine.Host, nil, preflight.WipeData, consent)
		if err != nil {
			return err
		}
		return w.wipeInReset(ctx, permit)
	}
	w.state = lifecycle.Rebooting
	defer func() { w.state = lifecycle.Upgrading }()
	if result, err := w.reboot.Run(ctx, w.rebootPlan); err != nil {
		w.abandonUnbegunReboot(context.WithoutCancel(ctx), result)
		return fmt.Errorf("reboot %s for its wipe: %w", w.node.Name, err)
	}
	return nil
}

// abandonUnbegunReboot ends a reboot that has not touched the node. It would block the next attempt, and reboot for nothing.
func (w *Wipe) abandonUnbegunReboot(ctx context.Context, result rollout.Result) {
	begun := slices.ContainsFunc(result.Nodes, func(n rollout.Record) bool {
		return n.Cordoned || !slices.Contains([]lifecycle.State{lifecycle.Pending, lifecycle.Held, lifecycle.Gated}, n.State)
	})
	if begun || len(result.Nodes) == 0 {
		return
	}
	if _, err := w.reboot.Abandon(ctx); err != nil && !errors.Is(err, rollout.ErrNothingToContinue) {
		w.u.Log.Warn("the reboot of the wipe stays unfinished", "node", w.node.Name, "error", err)
	}
}

// wipeChange is the wipe of a running node as a kind of rollout. It has one task, and the node keeps its pods.
type wipeChange struct {
	w       *Wipe
	done    bool
	failure error
}

func (c *wipeChange) Plan(_ context.Context, s rollout.Survey) (rollout.Plan, []rollout.Task, error) {
	w, empty := c.w, rollout.Plan{Cluster: c.w.node.Cluster}
	if c.done {
		return empty, nil, nil
	}
	switch i := slices.IndexFunc(s.Machines, func(m rollout.Machine) bool { return m.Name == w.node.Name }); {
	case i < 0:
		return empty, nil, live.Refused("refused: the inventory no longer has the node " + w.node.Name)
	case s.Machines[i].Held != "":
		return empty, nil, live.Refused("refused: " + w.node.Name + ": " + s.Machines[i].Held)
	}
	record := rollout.Record{
		Cluster: w.node.Cluster, Node: w.node.Name, Run: w.id, Host: w.machine.Host, Role: w.machine.Running.Role, State: lifecycle.Pending,
		Disruption: rollout.DisruptionNone, Component: "disks", Message: "a wipe of " + diskwipe.Names(w.consent.Data.Disks),
	}
	return empty, []rollout.Task{{Record: record, Losses: w.consent.Data.Losses()}}, nil
}

func (c *wipeChange) Apply(ctx context.Context, work *rollout.Work) error {
	if c.failure = work.MayDestroy(c.w.consent.Data.Losses()); c.failure == nil {
		c.failure = c.w.wipe(ctx)
	}
	if c.done = c.failure == nil; c.done {
		return nil
	}
	return cmp.Or(ctx.Err(), rollout.Failure(rollout.VerdictWipe, "%w", c.failure))
}

// Verify has nothing to add, because Apply probes the disks again.
func (*wipeChange) Verify(context.Context, *rollout.Work) error { return nil }
