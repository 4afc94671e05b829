package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

func (r *resumption) proposeAbandon(id string) string {
	f := session.Flags{Cluster: r.s.Flags.Cluster}
	return r.locateCommand(f.Propose("resume", "--abandon", id))
}

// locateCommand adds the flags that lead to the same inventory and daemon.
func (r *resumption) locateCommand(command string) string {
	return strings.TrimSpace(command + " " + wording.Command(r.s.Flags.Location()...))
}

// abandonJob gives up the job that --abandon names. The suspensions stay, so that the daemon does not begin the same change.
func (r *resumption) abandonJob(ctx context.Context) error {
	s := r.s
	if s.Flags.DryRun {
		return r.previewAbandon(ctx)
	}
	return s.WithDaemon(ctx, r.needToAbandon(), func(ctx context.Context, d session.Daemon) error {
		if err := r.giveUpJob(ctx, d, r.abandons); err != nil {
			return err
		}
		tellCondition(ctx, s, d)
		return nil
	})
}

func (r *resumption) previewAbandon(ctx context.Context) error {
	s := r.s
	if err := s.WithDaemon(ctx, session.Need{Duty: daemon.Reads, Read: needToSuspend(s).Read}, r.read); err != nil {
		return err
	}
	j := r.findOpenJob(r.abandons)
	if j.ID == "" {
		return session.UsageError("%s has no stopped job %s: `%s` shows the open ones", s.Flags.Cluster, r.abandons, s.Flags.Propose("status"))
	}
	return session.Tell(s.Out, "%s would be given up\n", kinds.NameJob(j.Kind, j.ID, j.Nodes))
}

func (r *resumption) needToAbandon() session.Need {
	n := needToSuspend(r.s)
	n.Duty = daemon.Works
	n.InUse = session.ExitRefused
	return n
}

func (r *resumption) giveUpJob(ctx context.Context, d session.Daemon, id string) error {
	s := r.s
	abandoned, err := d.AbandonJob(ctx, s.Flags.Cluster, id)
	switch {
	case err != nil:
		return err
	case abandoned.Rollout != nil:
		return tellAbandonedRollout(s, *abandoned.Rollout)
	case abandoned.Restore != nil:
		tellAbandoned(s, *abandoned.Restore, r.identity)
		return nil
	}
	session.Say(s.ErrOut, "gave up %s; its finished steps are not undone\n", kinds.NameJob(abandoned.Kind, abandoned.ID, abandoned.Nodes))
	if !abandoned.Wipes { // it has cordoned nothing
		return nil
	}
	if abandoned.Command != "" {
		session.Say(s.ErrOut, "A node whose wipe has begun may stay down. If one does, finish the job with `%s`\n", r.locateCommand(abandoned.Command))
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
		return session.UsageError("%s can only be continued or given up as a whole: to spare a node, give it up with `%s`, and start a new one",
			kinds.NameJob(next.Kind, next.ID, next.Nodes), r.proposeAbandon(next.ID))
	case i < 0:
		return session.UsageError("--exclude %s has no effect, because %s has no rollout to continue: omit it", nodes, s.Flags.Cluster)
	case s.Flags.DryRun:
		return session.Tell(s.Out, "The unfinished job on %s would be given up, and the suspensions lifted.\n", nodes)
	}
	return s.WithDaemon(ctx, r.needToAbandon(), func(ctx context.Context, d session.Daemon) error {
		errAbandon := r.giveUpJob(ctx, d, r.plan.Open[i].ID)
		return cmp.Or(errAbandon, r.lift(ctx, d))
	})
}

// tellCondition ends a command that has changed the condition of its cluster. The command has succeeded even if that cannot be read.
func tellCondition(ctx context.Context, s *session.Session, d session.Daemon) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the daemon of another command ends with its work
	defer cancel()
	if c, _ := s.Condition(ctx, d, s.Flags.Cluster); c != nil && c.Status != api.ConditionUnknown {
		s.PrintConditions(s.ErrOut, *c)
	}
}
