package cli

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// This file continues the jobs that write to disks. Each is planned and confirmed again, like the command that began it (I15).

// continuesOrder reports whether the daemon has chosen an installation, a removal, a wipe or a restore.
func (r *resumption) continuesOrder() bool {
	p := r.plan
	return p.Install != nil || p.Removal != nil || p.Wipe != nil || p.Restore != nil
}

// findOpenJob returns the zero value for an ID that is not listed.
func (r *resumption) findOpenJob(id string) (found api.OpenJob) {
	for _, j := range r.plan.Open {
		if j.ID == id {
			found = j
		}
	}
	return found
}

// tellOvertaken names the jobs that resume leaves alone.
func (r *resumption) tellOvertaken() {
	for _, j := range r.plan.Open {
		if j.Overtaken {
			say(r.s.errOut, "%s is unfinished, and resume has left it alone, because another job or a suspension has come since\n  -> continue it with `%s`, or give it up with `%s`\n",
				kinds.NameJob(j.Kind, j.ID, j.Nodes), r.locateCommand(j.Command), r.proposeAbandon(j.ID))
		}
	}
}

// continueOrder finishes the job. Only then does it lift the suspensions, so that no rollout gets in its way.
func (r *resumption) continueOrder(ctx context.Context) error {
	s := r.s
	s.liftsSuspensions = true
	earlier, err := askDaemon(ctx, s, func(d daemonClient) ([]api.Suspension, error) { return d.suspensions(ctx, s.flags.cluster) })
	if err != nil {
		return err
	}
	if j := r.findOpenJob(r.plan.Job); j.ID != "" {
		say(s.errOut, "continuing %s; to give it up instead, run `%s`\n", kinds.NameJob(j.Kind, j.ID, j.Nodes), r.proposeAbandon(j.ID))
	}
	switch removal, wipe := r.plan.Removal, r.plan.Wipe; {
	case removal != nil:
		removal.OutsideWindow = r.changes.OutsideWindow
		removal.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
		removal.NoSnapshot = removal.NoSnapshot || r.changes.NoSnapshot
		err = s.removeNode(ctx, removeFlags{RemovalRequest: *removal})
	case wipe != nil:
		wipe.OutsideWindow = r.changes.OutsideWindow
		wipe.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
		wipe.NoSnapshot = wipe.NoSnapshot || r.changes.NoSnapshot
		wipe.NoHealth = wipe.NoHealth || r.changes.NoHealth
		err = s.runWipe(ctx, wipe, r.readInventory, "")
	case r.plan.Install != nil:
		err = r.continueInstall(ctx)
	default:
		err = s.restoreCluster(ctx, restoreFlags{RestoreRequest: *r.plan.Restore, identity: r.identity})
	}
	if err != nil || s.flags.dryRun {
		return err
	}
	return s.withDaemon(ctx, s.needToSuspend(), func(ctx context.Context, d daemonClient) error {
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
func (r *resumption) liftUnlessRenewed(ctx context.Context, d daemonClient, earlier []api.Suspension) error {
	current, err := d.suspensions(ctx, r.s.flags.cluster)
	if err != nil {
		return err
	}
	for _, one := range current {
		if !slices.ContainsFunc(earlier, func(old api.Suspension) bool { return old.Since.Equal(one.Since) }) {
			return nil
		}
	}
	return r.lift(ctx, d)
}

func (r *resumption) continueInstall(ctx context.Context) error {
	f, request := &r.s.flags, *r.plan.Install
	request.OutsideWindow = r.changes.OutsideWindow
	request.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
	f.nodes, f.until, f.maxFailures = request.Nodes, request.Until, request.MaxFailures
	f.reinstall = request.Reinstall
	return r.s.install(ctx, request)
}
