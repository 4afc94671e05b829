package clustercmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// The end of a suspension also frees the daemon's own work, such as the installation of a node that was committed meanwhile.
// That goes first, and the rollout is then planned again.

var errDaemonGoesFirst = errors.New("the daemon has started a job that the suspension had held back")

const (
	// daemonHeadStart is how long the daemon gets to start the installation of a node that the rollout would wait for in vain.
	daemonHeadStart = 15 * time.Second
	// daemonJobLimit ends the wait for the daemon's jobs, whose own timeouts are shorter.
	daemonJobLimit = 4 * time.Hour
	daemonJobPoll  = 500 * time.Millisecond
)

// startAfterDaemon returns errDaemonGoesFirst instead of a refusal that the lifted suspension has caused.
func (j *resumeJob) startAfterDaemon(ctx context.Context) (work, error) {
	if slices.ContainsFunc(j.planned.Nodes, mayBeUninstalled) {
		started, err := j.r.awaitActivity(ctx, j.d, true, daemonHeadStart)
		if err != nil {
			return work{}, err
		}
		if started {
			return work{}, errDaemonGoesFirst
		}
	}
	w, err := j.rolloutJob.start(ctx)
	if errors.Is(err, api.ErrBusy) {
		return w, errDaemonGoesFirst
	}
	return w, err
}

func mayBeUninstalled(n rollout.PlanNode) bool {
	return n.Version == (release.Version{}) && n.Action != rollout.ActionResume && n.Action != rollout.ActionExclude
}

func (j *resumeJob) startUnlessSuspended(ctx context.Context) (work, error) {
	suspensions, err := j.d.SuspensionsFor(ctx, j.request.Cluster)
	if err != nil {
		return work{}, err
	}
	if len(suspensions) > 0 {
		return work{}, session.ExitWith(session.ExitRefused, suspensions[0].Text()+"; "+suspensions[0].Remedy(j.s.Flags.ResumeLine()))
	}
	return j.rolloutJob.start(ctx)
}

func (r *resumption) awaitDaemonsJobs(ctx context.Context, d session.Daemon) (err error) {
	session.Say(r.s.ErrOut, "%v; the rollout follows it\n", errDaemonGoesFirst)
	r.s.Meanwhile(func() string { return "waiting for the daemon's job" }, func() { _, err = r.awaitActivity(ctx, d, false, daemonJobLimit) })
	return err
}

// awaitActivity reports whether the cluster has become busy, or idle, within a limit.
func (r *resumption) awaitActivity(ctx context.Context, d session.Daemon, busy bool, limit time.Duration) (bool, error) {
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		jobs, err := d.Remote.Jobs(ctx, r.s.Flags.Cluster)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Active }) == busy {
			return true, nil
		}
		if err := clock.Sleep(ctx, daemonJobPoll); err != nil {
			return false, err
		}
	}
	return false, nil
}
