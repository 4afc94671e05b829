package dashboardtest

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Jobs returns the history together with the active installations and rollouts, the newest first.
func (c *Control) Jobs(_ context.Context, cluster string) ([]web.Job, error) {
	return read(c, func(d *Data) []web.Job {
		return slices.DeleteFunc(d.listJobs(), func(j web.Job) bool { return cluster != "" && j.Cluster != cluster })
	})
}

func (d *Data) listJobs() []web.Job {
	jobs := d.listActiveJobs()
	for _, past := range d.History {
		if i := slices.IndexFunc(jobs, func(j web.Job) bool { return j.ID == past.ID }); i >= 0 {
			jobs[i].Past = past
		} else {
			jobs = append(jobs, web.Job{Past: past})
		}
	}

	slices.SortStableFunc(jobs, func(a, b web.Job) int { return b.Started.Compare(a.Started) })

	return jobs
}

func (d *Data) listActiveJobs() (jobs []web.Job) {
	for _, run := range d.Runs {
		if run.Finished.IsZero() {
			past := store.Past{ID: run.ID, Cluster: run.Cluster, Started: run.Started, Outcome: store.PastRunning}
			jobs = append(jobs, web.Job{Past: past, Active: true})
		}
	}

	for _, u := range d.Upgrades {
		if u.Active {
			past := store.Past{ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, Started: u.Started, Outcome: store.PastRunning}
			jobs = append(jobs, web.Job{Past: past, Active: true})
		}
	}

	return jobs
}

// StopJob records that an active job was stopped.
func (c *Control) StopJob(_ context.Context, id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	jobs := c.data.listActiveJobs()
	i := slices.IndexFunc(jobs, func(j web.Job) bool { return j.ID == id })

	switch {
	case c.data.Err != nil:
		return c.data.Err
	case i < 0:
		return web.NotFound("the job %s is not in progress on this controller", id)
	case jobs[i].Upgrade:
		c.stopped = append(c.stopped, "upgrade of "+jobs[i].Cluster)
	default:
		c.stopped = append(c.stopped, jobs[i].Cluster)
	}

	return nil
}

// FetchInventory returns the inventory in use.
func (c *Control) FetchInventory(ctx context.Context) (web.InventoryInfo, error) {
	return c.Inventory(ctx)
}

// Compare is unsupported, like the other calls behind the button that resumes a cluster.
func (*Control) Compare(context.Context, string) (web.Comparison, error) {
	return web.Comparison{}, errors.ErrUnsupported
}

// PlanResume is unsupported.
func (*Control) PlanResume(context.Context, string) (web.Resumption, error) {
	return web.Resumption{}, errors.ErrUnsupported
}

// CleanUp is unsupported.
func (*Control) CleanUp(context.Context, string) (web.Cleanup, error) {
	return web.Cleanup{}, errors.ErrUnsupported
}

// Resume is unsupported.
func (*Control) Resume(context.Context, string) ([]web.Suspension, error) {
	return nil, errors.ErrUnsupported
}

// SummarizeUpgrade is unsupported.
func (*Control) SummarizeUpgrade(context.Context, web.UpgradeRequest) (web.Rollout, string, error) {
	return web.Rollout{}, "", errors.ErrUnsupported
}

// StartUpgrade is unsupported.
func (*Control) StartUpgrade(context.Context, web.UpgradeRequest) (web.UpgradeInfo, error) {
	return web.UpgradeInfo{}, errors.ErrUnsupported
}
