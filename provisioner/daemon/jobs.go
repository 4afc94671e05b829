package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Jobs implements web.JobManager.
func (d *Daemon) Jobs(ctx context.Context, cluster string) ([]web.Job, error) {
	d.mu.Lock()
	active := map[string]store.Past{}
	for _, j := range activeJobsOf[operation](d) {
		if !j.refused && (cluster == "" || j.past.Cluster == cluster) {
			active[j.past.ID] = j.past
		}
	}
	d.mu.Unlock()
	history, err := d.History(ctx, cluster)
	if err != nil {
		return nil, err
	}
	jobs := make([]web.Job, 0, len(history)+len(active))
	for _, past := range history {
		_, isActive := active[past.ID]
		jobs = append(jobs, web.Job{Past: past, Active: isActive && past.Outcome == store.PastRunning})
		delete(active, past.ID)
	}
	for _, past := range active { // it must be possible to stop a job whose history could not be written
		jobs = append(jobs, web.Job{Past: past, Active: true})
	}
	slices.SortStableFunc(jobs, func(a, b web.Job) int { return b.Started.Compare(a.Started) })
	return jobs, nil
}

// StopJob implements web.JobManager.
func (d *Daemon) StopJob(ctx context.Context, id string) error {
	d.mu.Lock()
	j := d.jobs[id]
	d.mu.Unlock()
	if j == nil || !j.active() {
		return web.NotFound("the job %s is not in progress on this controller", id)
	}
	return d.stop(ctx, j)
}

// stop is the only way in which an operator ends a job. The stop is stored first, so that it lasts even if the daemon dies (I19).
func (d *Daemon) stop(ctx context.Context, j *job) (err error) {
	if r, ok := j.op.(resumable); ok {
		err = r.recordStop()
	}
	what := j.changes
	what.job = j
	err = errors.Join(err, d.suspendFor(ctx, store.SuspendedByStop, j.past.Cluster, what))
	return errors.Join(err, j.interrupt(ctx))
}

// Stop ends the jobs of a cluster so that they can be continued, and returns when they have ended. The daemon does not
// continue them without a request. It suspends the cluster even if nothing runs. A rollout alone is left to StopUpgrade.
func (d *Daemon) Stop(ctx context.Context, cluster string) (err error) {
	d.mu.Lock()
	active, requested := d.activeJobs(cluster), d.requested[cluster] != nil
	d.mu.Unlock()
	if slices.ContainsFunc(active, func(j *job) bool { return !is[*rolloutOp](j) }) {
		for _, j := range active {
			err = errors.Join(err, d.stop(ctx, j))
		}
		return err
	}
	if len(active) == 0 && !requested {
		if err := d.StopUpgrade(ctx, cluster); !errors.Is(err, web.ErrNotFound) {
			return err
		}
	}
	return web.NotFound("no run of %s is active", cluster)
}

// activeJobs returns the jobs of a cluster that have not ended. The caller holds d.mu.
func (d *Daemon) activeJobs(cluster string) []*job {
	return slices.DeleteFunc(slices.Collect(maps.Values(d.jobs)), func(j *job) bool { return j.past.Cluster != cluster || !j.active() })
}

// isBusy reports whether a job works on a cluster.
func (d *Daemon) isBusy(cluster string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.activeJobs(cluster)) > 0
}

// typedJob is a job together with its adapter, for the views of one kind.
type typedJob[T operation] struct {
	*job
	adapter T
}

// jobsOf returns the jobs of one kind, or of all kinds for operation: the active ones, and the newest ended one of each
// cluster. The caller holds d.mu.
func jobsOf[T operation](d *Daemon) (all []typedJob[T]) {
	for _, j := range d.jobs {
		if adapter, ok := j.op.(T); ok {
			all = append(all, typedJob[T]{j, adapter})
		}
	}
	return all
}

// activeJobsOf is like jobsOf, without the ended ones.
func activeJobsOf[T operation](d *Daemon) []typedJob[T] {
	return slices.DeleteFunc(jobsOf[T](d), func(j typedJob[T]) bool { return !j.active() })
}

// newestJobsOf returns the newest of jobsOf for each cluster.
func newestJobsOf[T operation](d *Daemon) map[string]typedJob[T] {
	newest := map[string]typedJob[T]{}
	for _, j := range jobsOf[T](d) {
		if _, found := newest[j.past.Cluster]; !found || j.active() {
			newest[j.past.Cluster] = j
		}
	}
	return newest
}

// activeJobOf returns the job of one kind that works on a cluster. The caller holds d.mu.
func activeJobOf[T operation](d *Daemon, cluster string) (typedJob[T], bool) {
	for _, j := range d.jobs {
		if adapter, ok := j.op.(T); ok && j.past.Cluster == cluster && j.active() {
			return typedJob[T]{j, adapter}, true
		}
	}
	return typedJob[T]{}, false
}

// hasActive reports whether activeJobOf finds one.
func hasActive[T operation](d *Daemon, cluster string) bool {
	_, found := activeJobOf[T](d, cluster)
	return found
}
