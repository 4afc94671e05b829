package dashboardtest

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Jobs returns the history together with the active installations and rollouts, the newest first.
func (c *Control) Jobs(_ context.Context, cluster string) ([]api.Job, error) {
	return read(c, func(d *Data) []api.Job {
		return slices.DeleteFunc(d.listJobs(), func(j api.Job) bool { return cluster != "" && j.Cluster != cluster })
	})
}

func (d *Data) listJobs() []api.Job {
	jobs := d.listActiveJobs()
	for _, past := range d.History {
		if i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.ID == past.ID }); i >= 0 {
			jobs[i].Past = past
		} else {
			jobs = append(jobs, api.Job{Past: past})
		}
	}

	slices.SortStableFunc(jobs, func(a, b api.Job) int { return b.Started.Compare(a.Started) })

	return jobs
}

func (d *Data) listActiveJobs() (jobs []api.Job) {
	for _, run := range d.Runs {
		if run.Finished.IsZero() {
			past := store.Past{ID: run.ID, Cluster: run.Cluster, Started: run.Started, Outcome: store.PastRunning}
			jobs = append(jobs, api.Job{Past: past, Active: true})
		}
	}

	for _, u := range d.Upgrades {
		if u.Active {
			past := store.Past{ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, Started: u.Started, Outcome: store.PastRunning}
			jobs = append(jobs, api.Job{Past: past, Active: true})
		}
	}

	return jobs
}

// StopJob records that an active job was stopped.
func (c *Control) StopJob(_ context.Context, id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	jobs := c.data.listActiveJobs()
	i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.ID == id })

	switch {
	case c.data.Err != nil:
		return c.data.Err
	case i < 0:
		return api.NotFound("the job %s is not in progress on this controller", id)
	case jobs[i].Upgrade:
		c.stopped = append(c.stopped, "upgrade of "+jobs[i].Cluster)
	default:
		c.stopped = append(c.stopped, jobs[i].Cluster)
	}

	return nil
}

// FetchInventory returns the inventory in use.
func (c *Control) FetchInventory(ctx context.Context) (api.InventoryInfo, error) {
	return c.Inventory(ctx)
}

// Compare is unsupported, like the other calls behind the button that resumes a cluster.
func (*Control) Compare(context.Context, string, api.NodeSelection) (api.Comparison, error) {
	return api.Comparison{}, errors.ErrUnsupported
}

// PlanResume is unsupported.
func (*Control) PlanResume(context.Context, string) (api.Resumption, error) {
	return api.Resumption{}, errors.ErrUnsupported
}

// CleanUp is unsupported.
func (*Control) CleanUp(context.Context, string) (api.Cleanup, error) {
	return api.Cleanup{}, errors.ErrUnsupported
}

// Resume is unsupported.
func (*Control) Resume(context.Context, string) ([]api.Suspension, error) {
	return nil, errors.ErrUnsupported
}

// SummarizeUpgrade is unsupported.
func (*Control) SummarizeUpgrade(context.Context, api.UpgradeRequest) (api.Rollout, string, error) {
	return api.Rollout{}, "", errors.ErrUnsupported
}

// StartUpgrade is unsupported.
func (*Control) StartUpgrade(context.Context, api.UpgradeRequest) (api.UpgradeInfo, error) {
	return api.UpgradeInfo{}, errors.ErrUnsupported
}
