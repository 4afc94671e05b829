package clustercmd

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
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
			session.Say(r.s.ErrOut, "%s is unfinished, and resume has left it alone, because another job or a suspension has come since\n  -> continue it with `%s`, or give it up with `%s`\n",
				kinds.NameJob(j.Kind, j.ID, j.Nodes), r.locateCommand(j.Command), r.proposeAbandon(j.ID))
		}
	}
}

// continueOrder finishes the job. Only then does it lift the suspensions, so that no rollout gets in its way.
func (r *resumption) continueOrder(ctx context.Context) error {
	s := r.s
	s.LiftsSuspensions = true
	earlier, err := session.AskDaemon(ctx, s, func(d session.Daemon) ([]api.Suspension, error) { return d.SuspensionsFor(ctx, s.Flags.Cluster) })
	if err != nil {
		return err
	}
	if j := r.findOpenJob(r.plan.Job); j.ID != "" {
		session.Say(s.ErrOut, "continuing %s; to give it up instead, run `%s`\n", kinds.NameJob(j.Kind, j.ID, j.Nodes), r.proposeAbandon(j.ID))
	}
	switch removal, wipe := r.plan.Removal, r.plan.Wipe; {
	case removal != nil:
		removal.OutsideWindow = r.changes.OutsideWindow
		removal.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
		removal.NoSnapshot = removal.NoSnapshot || r.changes.NoSnapshot
		err = removeNode(ctx, s, removeFlags{RemovalRequest: *removal})
	case wipe != nil:
		wipe.OutsideWindow = r.changes.OutsideWindow
		wipe.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
		wipe.NoSnapshot = wipe.NoSnapshot || r.changes.NoSnapshot
		wipe.NoHealth = wipe.NoHealth || r.changes.NoHealth
		err = runWipe(ctx, s, wipe, r.readInventory, "")
	case r.plan.Install != nil:
		err = r.continueInstall(ctx)
	default:
		err = restoreCluster(ctx, s, restoreFlags{RestoreRequest: *r.plan.Restore, identity: r.identity})
	}
	if err != nil || s.Flags.DryRun {
		return err
	}
	return s.WithDaemon(ctx, needToSuspend(s), func(ctx context.Context, d session.Daemon) error {
		defer tellCondition(ctx, s, d)
		return r.liftUnlessRenewed(ctx, d, earlier)
	})
}

// readInventory selects no node. The daemon looks up the stored one, and explains it if its file is gone.
func (r *resumption) readInventory() (err error) {
	r.s.Selected = nil
	r.s.Tree, err = r.s.LoadInventory(r.s.Config)
	return err
}

// liftUnlessRenewed leaves a cluster suspended if somebody has suspended it during the job, which may have taken hours (I19).
func (r *resumption) liftUnlessRenewed(ctx context.Context, d session.Daemon, earlier []api.Suspension) error {
	current, err := d.SuspensionsFor(ctx, r.s.Flags.Cluster)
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
	f, request := &r.s.Flags, *r.plan.Install
	request.OutsideWindow = r.changes.OutsideWindow
	request.AcceptDegradedStorage = r.changes.AcceptDegradedStorage
	f.Nodes, f.Until, f.MaxFailures = request.Nodes, request.Until, request.MaxFailures
	f.Reinstall = request.Reinstall
	return installNodes(ctx, r.s, request)
}
