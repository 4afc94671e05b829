package cli

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file continues the jobs that destroy data. Each is planned and confirmed again, like the command that began it (I15).

// findJobNodes returns the nodes of the unfinished removal, wipe or reinstallation, or "".
func (r *resumption) findJobNodes() string {
	switch {
	case r.plan.Removal != nil:
		return r.plan.Removal.Node
	case r.plan.Wipe != nil:
		return r.plan.Wipe.Node
	case r.reinstalls():
		return r.plan.Install.Reinstall
	}
	return ""
}

// continueJob finishes a removal, a wipe, a reinstallation or a restore. Only then does it lift the suspensions, so that no rollout gets in its way.
func (r *resumption) continueJob(ctx context.Context) error {
	s := r.s
	earlier, err := askDaemon(ctx, s, func(d client) ([]web.Suspension, error) { return d.suspensions(ctx, s.flags.cluster) })
	if err != nil {
		return err
	}
	if nodes := r.findJobNodes(); nodes != "" {
		say(s.errOut, "continuing the unfinished job on %s; to give it up instead, run `%s`\n", nodes, s.flags.propose("resume", "--exclude", nodes))
	}
	switch removal, wipe := r.plan.Removal, r.plan.Wipe; {
	case removal != nil:
		removal.OutsideWindow = r.changes.OutsideWindow
		removal.NoSnapshot = removal.NoSnapshot || r.changes.NoSnapshot
		err = s.removeNode(ctx, removeFlags{RemovalRequest: *removal})
	case wipe != nil:
		wipe.OutsideWindow = r.changes.OutsideWindow
		wipe.NoSnapshot = wipe.NoSnapshot || r.changes.NoSnapshot
		wipe.NoHealth = wipe.NoHealth || r.changes.NoHealth
		err = s.runWipe(ctx, wipe, r.readInventory, "")
	case r.reinstalls():
		err = r.continueInstall(ctx)
	default: // the cluster's record has its snapshot and its flags
		err = s.restoreCluster(ctx, restoreFlags{})
	}
	if err != nil || s.flags.dryRun {
		return err
	}
	return s.withDaemon(ctx, s.needToSuspend(), func(ctx context.Context, d client) error {
		defer s.tellCondition(ctx, d)
		return r.liftUnlessRenewed(ctx, d, earlier)
	})
}

// readInventory selects no node. The daemon looks up the stored one, and explains it if its file is gone.
func (r *resumption) readInventory() (err error) {
	r.s.selected = nil
	r.s.tree, err = r.s.loadInventory(r.s.config)
	return err
}

// liftUnlessRenewed leaves a cluster suspended if somebody has suspended it during the job, which may have taken hours (I19).
func (r *resumption) liftUnlessRenewed(ctx context.Context, d client, earlier []web.Suspension) error {
	current, err := d.suspensions(ctx, r.s.flags.cluster)
	if err != nil {
		return err
	}
	for _, one := range current {
		if !slices.ContainsFunc(earlier, func(old web.Suspension) bool { return old.Since.Equal(one.Since) }) {
			return nil
		}
	}
	return r.lift(ctx, d)
}

func (r *resumption) giveUpJob(ctx context.Context) error {
	s, node := r.s, r.findJobNodes()
	if s.flags.dryRun {
		return tell(s.out, "The unfinished job on %s would be given up, and the suspensions lifted.\n", node)
	}
	n := s.needToSuspend()
	n.duty, n.inUse = daemon.Works, exitRefused
	return s.withDaemon(ctx, n, func(ctx context.Context, d client) error {
		errCleanUp := r.cleanUp(ctx, d)
		if err := r.lift(ctx, d); err != nil {
			return err
		}
		say(s.errOut, "gave up the unfinished job on %s; its finished steps are not undone\n", node)
		return errCleanUp
	})
}

func (r *resumption) continueInstall(ctx context.Context) error {
	f, request := &r.s.flags, *r.plan.Install
	request.OutsideWindow = r.changes.OutsideWindow
	f.nodes, f.until, f.maxFailures = request.Nodes, request.Until, request.MaxFailures
	f.reinstall = request.Reinstall
	if !f.dryRun && !f.yes && !r.s.terminal && !r.reinstalls() {
		say(r.s.errOut, "the stopped installation needs a confirmation, and there is no terminal: run `%s`\n", f.propose("install", "--yes"))
		return nil
	}
	return r.s.install(ctx, request)
}

// reinstalls reports whether the stopped installation wipes nodes.
func (r *resumption) reinstalls() bool {
	return r.before.Has(web.BlockerInstallStopped) && r.plan.Install != nil && r.plan.Install.Reinstall != ""
}
