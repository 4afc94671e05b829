package daemon

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Jobs implements api.Controller.
func (d *Daemon) Jobs(_ context.Context, cluster string) ([]api.Job, error) {
	return d.history.listJobs(cluster)
}

// StopJob implements api.Controller.
func (d *Daemon) StopJob(ctx context.Context, id string) error {
	j := d.jobs.findJob(id)
	if j == nil || !j.active() {
		return api.NotFound("the job %s is not in progress on this controller", id)
	}
	return d.runner.stop(ctx, j)
}

// stop is the only way in which an operator ends a job. The stop is stored first, so that it lasts even if the daemon dies (I19).
func (jr *jobRunner) stop(ctx context.Context, j *job) (err error) {
	if r, ok := j.op.(resumable); ok {
		err = r.recordStop()
	}
	what := j.changes
	what.job = j
	err = errors.Join(err, jr.suspender.suspendFor(ctx, store.SuspendedByStop, j.past.Cluster, what))
	return errors.Join(err, j.interrupt(ctx))
}

// Stop ends the jobs of a cluster so that they can be continued, and returns when they have ended. The daemon does not
// continue them without a request. It suspends the cluster even if nothing runs. A rollout alone is left to StopUpgrade.
func (d *Daemon) Stop(ctx context.Context, cluster string) (err error) {
	requested := d.queue.findRequest(cluster) != nil
	active := d.jobs.activeJobs(cluster)
	if slices.ContainsFunc(active, func(j *job) bool { return !is[*rolloutOp](j) }) {
		for _, j := range active {
			err = errors.Join(err, d.runner.stop(ctx, j))
		}
		return err
	}
	if len(active) == 0 && !requested {
		if err := d.StopUpgrade(ctx, cluster); !errors.Is(err, api.ErrNotFound) {
			return err
		}
	}
	return api.NotFound("no job of %s is active", cluster)
}
