package web

import (
	"context"
	"net/url"
	"slices"

	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/provisioner/store"
)

// Job is an installation, a rollout, a removal or a restore.
type Job struct {
	store.Past
	// Active means that this daemon works on it, and can stop it.
	Active bool `json:"active"`
}

// JobManager is a Controller or a client that lists and stops the jobs of every kind.
type JobManager interface {
	// Jobs returns the history of a cluster, or of all clusters for "", the newest first.
	Jobs(ctx context.Context, cluster string) ([]Job, error)
	// StopJob interrupts an active job so that it can be continued, suspends its cluster, and returns when it has ended. It
	// returns ErrNotFound for any other job.
	StopJob(ctx context.Context, id string) error
}

var _ JobManager = (*Client)(nil)

// Jobs implements JobManager. An older daemon answers ErrNotFound: see ReleasedJobs.
func (c *Client) Jobs(ctx context.Context, cluster string) ([]Job, error) {
	return get[[]Job](ctx, c, "/jobs", ofCluster(cluster))
}

// StopJob implements JobManager.
func (c *Client) StopJob(ctx context.Context, id string) error {
	return c.do(ctx, "/jobs/"+url.PathEscape(id)+"/stop")
}

// RunController is the part of a Controller or a client that lists and stops installations and rollouts.
type RunController interface {
	History(ctx context.Context, cluster string) ([]store.Past, error)
	Runs(ctx context.Context) ([]RunInfo, error)
	Upgrades(ctx context.Context) ([]UpgradeInfo, error)
	Stop(ctx context.Context, cluster string) error
	StopUpgrade(ctx context.Context, cluster string) error
}

// JobsOf returns c if it is a JobManager, and otherwise its ReleasedJobs.
func JobsOf(c RunController) JobManager { return adapt.Or[JobManager](c, ReleasedJobs{c}) }

// ReleasedJobs is a JobManager for a controller without one. Only installations and rollouts count as active.
type ReleasedJobs struct{ Controller RunController }

// Jobs implements JobManager.
func (r ReleasedJobs) Jobs(ctx context.Context, cluster string) ([]Job, error) {
	jobs, err := r.activeJobs(ctx)
	if err != nil {
		return nil, err
	}
	history, err := r.Controller.History(ctx, cluster)
	jobs = slices.DeleteFunc(jobs, func(j Job) bool { return cluster != "" && j.Cluster != cluster })
	for _, past := range history {
		if i := slices.IndexFunc(jobs, func(j Job) bool { return j.ID == past.ID }); i >= 0 {
			jobs[i].Past = past
		} else {
			jobs = append(jobs, Job{Past: past})
		}
	}
	slices.SortStableFunc(jobs, func(a, b Job) int { return b.Started.Compare(a.Started) })
	return jobs, err
}

func (r ReleasedJobs) activeJobs(ctx context.Context) (jobs []Job, err error) {
	runs, err := r.Controller.Runs(ctx)
	if err != nil {
		return nil, err
	}
	for _, run := range runs {
		if run.Finished.IsZero() {
			jobs = append(jobs, Job{store.Past{ID: run.ID, Cluster: run.Cluster, Started: run.Started, Outcome: store.PastRunning}, true})
		}
	}
	upgrades, err := r.Controller.Upgrades(ctx)
	for _, u := range upgrades {
		if u.Active {
			jobs = append(jobs, Job{store.Past{ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, Started: u.Started, Outcome: store.PastRunning}, true})
		}
	}
	return jobs, err
}

// StopJob implements JobManager.
func (r ReleasedJobs) StopJob(ctx context.Context, id string) error {
	jobs, err := r.activeJobs(ctx)
	switch i := slices.IndexFunc(jobs, func(j Job) bool { return j.ID == id }); {
	case err != nil:
		return err
	case i < 0:
		return NotFound("the job %s is not in progress on this controller", id)
	case jobs[i].Upgrade:
		return r.Controller.StopUpgrade(ctx, jobs[i].Cluster)
	default:
		return r.Controller.Stop(ctx, jobs[i].Cluster)
	}
}

func (s *Server) stopJob(c *call) error {
	return s.control.StopJob(c.Context(), c.PathValue("id"))
}
