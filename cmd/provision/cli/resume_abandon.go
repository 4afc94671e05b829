package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

func (r *resumption) proposeAbandon(id string) string {
	f := flags{cluster: r.s.flags.cluster}
	return r.locateCommand(f.propose("resume", "--abandon", id))
}

// locateCommand adds the flags that lead to the same inventory and daemon.
func (r *resumption) locateCommand(command string) string {
	return strings.TrimSpace(command + " " + quotedWords(r.s.flags.location()))
}

// abandonJob gives up the job that --abandon names. The suspensions stay, so that the daemon does not begin the same change.
func (r *resumption) abandonJob(ctx context.Context) error {
	s := r.s
	if s.flags.dryRun {
		return r.previewAbandon(ctx)
	}
	return s.withDaemon(ctx, r.needToAbandon(), func(ctx context.Context, d daemonClient) error {
		if err := r.giveUpJob(ctx, d, r.abandons); err != nil {
			return err
		}
		s.tellCondition(ctx, d)
		return nil
	})
}

func (r *resumption) previewAbandon(ctx context.Context) error {
	s := r.s
	if err := s.withDaemon(ctx, need{duty: daemon.Reads, read: s.needToSuspend().read}, r.read); err != nil {
		return err
	}
	j := r.findOpenJob(r.abandons)
	if j.ID == "" {
		return usageError("%s has no stopped job %s: `%s` shows the open ones", s.flags.cluster, r.abandons, s.flags.propose("status"))
	}
	return tell(s.out, "%s would be given up\n", kinds.NameJob(j.Kind, j.ID, j.Nodes))
}

func (r *resumption) needToAbandon() need {
	n := r.s.needToSuspend()
	n.duty = daemon.Works
	n.inUse = exitRefused
	return n
}

func (r *resumption) giveUpJob(ctx context.Context, d daemonClient, id string) error {
	s := r.s
	abandoned, err := d.AbandonJob(ctx, s.flags.cluster, id)
	switch {
	case err != nil:
		return err
	case abandoned.Rollout != nil:
		return s.tellAbandonedRollout(*abandoned.Rollout)
	case abandoned.Restore != nil:
		s.tellAbandoned(*abandoned.Restore, r.identity)
		return nil
	}
	say(s.errOut, "gave up %s; its finished steps are not undone\n", kinds.NameJob(abandoned.Kind, abandoned.ID, abandoned.Nodes))
	if !abandoned.Wipes { // it has cordoned nothing
		return nil
	}
	if abandoned.Command != "" {
		say(s.errOut, "A node whose wipe has begun may stay down. If one does, finish the job with `%s`\n", r.locateCommand(abandoned.Command))
	}
	if err := r.read(ctx, d); err != nil {
		return err
	}
	hasOtherJob := r.before.Has(api.BlockerRolloutStopped, api.BlockerRolloutFailed, api.BlockerRemoval, api.BlockerRestore)
	if hasOtherJob || r.plan.Continues { // its nodes stay cordoned, and `status` shows the others
		return nil
	}
	return r.cleanUp(ctx, d)
}

// abandonExcluded is the other spelling for a job that wipes the nodes of --exclude. It also lifts the suspensions.
func (r *resumption) abandonExcluded(ctx context.Context) error {
	s, nodes := r.s, r.changes.Exclude
	i := slices.IndexFunc(r.plan.Open, func(j api.OpenJob) bool { return j.Nodes == nodes })
	next := r.findOpenJob(r.plan.Job)
	switch {
	case i < 0 && next.Nodes != "":
		return usageError("%s can only be continued or given up as a whole: to spare a node, give it up with `%s`, and start a new one",
			kinds.NameJob(next.Kind, next.ID, next.Nodes), r.proposeAbandon(next.ID))
	case i < 0:
		return usageError("--exclude %s has no effect, because %s has no rollout to continue: omit it", nodes, s.flags.cluster)
	case s.flags.dryRun:
		return tell(s.out, "The unfinished job on %s would be given up, and the suspensions lifted.\n", nodes)
	}
	return s.withDaemon(ctx, r.needToAbandon(), func(ctx context.Context, d daemonClient) error {
		errAbandon := r.giveUpJob(ctx, d, r.plan.Open[i].ID)
		return cmp.Or(errAbandon, r.lift(ctx, d))
	})
}
