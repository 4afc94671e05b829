package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// jobHistory keeps the jobs of each cluster for people to read.
type jobHistory struct {
	*environment
	jobs *jobTable
}

// keepPast stores the state of a run or an upgrade in the history of its cluster. An error is only
// logged, because the history is for people, and must not delay a machine.
func (jh *jobHistory) keepPast(p store.Past) {
	if err := jh.opts.Store.SavePast(p); err != nil {
		jh.opts.Log.Warn("a run could not be updated in the cluster history", "run", p.ID, "cluster", p.Cluster, "error", err)
	}
}

// History returns the runs and upgrades of a cluster, with the newest first. An empty cluster means all
// clusters.
func (d *Daemon) History(_ context.Context, cluster string) ([]store.Past, error) {
	return d.history.listHistory(cluster)
}

func (jh *jobHistory) listHistory(cluster string) ([]store.Past, error) {
	history, err := jh.opts.Store.History(cluster)
	if err != nil || !jh.own {
		return history, err
	}
	return history, jh.markKilledJobs(history)
}

// listJobs joins the history with the jobs of this process.
func (jh *jobHistory) listJobs(cluster string) ([]api.Job, error) {
	active := map[string]store.Past{}
	for _, j := range activeJobsOf[operation](jh.jobs) {
		if !j.refused && (cluster == "" || j.past.Cluster == cluster) {
			active[j.past.ID] = j.past
		}
	}
	history, err := jh.listHistory(cluster)
	if err != nil {
		return nil, err
	}
	jobs := make([]api.Job, 0, len(history)+len(active))
	for _, past := range history {
		_, isActive := active[past.ID]
		jobs = append(jobs, api.Job{Past: past, Active: isActive && past.Outcome == store.PastRunning})
		delete(active, past.ID)
	}
	for _, past := range active { // it must be possible to stop a job whose history could not be written
		jobs = append(jobs, api.Job{Past: past, Active: true})
	}
	slices.SortStableFunc(jobs, func(a, b api.Job) int { return b.Started.Compare(a.Started) })
	return jobs, nil
}

const processExited = "the process that ran it has exited"

// markKilledJobs shows a job as stopped if nobody works on its cluster. A command that only reads cannot settle the history.
func (jh *jobHistory) markKilledJobs(history []store.Past) error {
	for i, p := range history {
		if p.Outcome != store.PastRunning || jh.jobs.findJob(p.ID) != nil {
			continue
		}
		holders, err := jh.opts.Store.Holders()
		if err != nil {
			return err
		}
		if !isHeld(holders, p.Cluster) {
			history[i].Outcome, history[i].Error = store.PastStopped, processExited
		}
	}
	return nil
}

// settleKilled stores that a job has stopped, if its process could not.
func (jh *jobHistory) settleKilled(cluster, id string) error {
	history, err := jh.opts.Store.History(cluster)
	for _, p := range history {
		if p.ID == id && p.Outcome == store.PastRunning {
			p.Outcome = store.PastStopped
			p.Error = processExited
			return jh.opts.Store.SavePast(p)
		}
	}
	return err
}

// settleHistory corrects the history when the daemon begins to lead and has continued the interrupted
// runs. If the history says that another run or upgrade is still active, then the process that worked on
// it has died. It also adds the runs and upgrades of an older program, which wrote no history.
func (d *Daemon) settleHistory(ctx context.Context) {
	all, err := d.opts.Store.History("")
	var newest map[string]store.Past
	if err == nil {
		newest, err = d.newest(ctx)
	}
	if err != nil {
		d.opts.Log.Warn("the cluster history is out of date and may show finished runs as active", "error", err)
		return
	}
	for _, p := range all {
		now, known := newest[p.ID]
		delete(newest, p.ID)
		if p.Outcome != store.PastRunning || p.Site != d.opts.Site || known && now.Outcome == store.PastRunning {
			continue
		}
		if !known {
			now = p
			now.Outcome, now.Error = store.PastStopped, processExited
		}
		now.Target = p.Target
		d.history.keepPast(now)
	}
	for _, p := range newest {
		d.history.keepPast(p)
	}
}

// newest returns the newest run and the newest upgrade of each cluster, by their IDs.
func (d *Daemon) newest(ctx context.Context) (map[string]store.Past, error) {
	runs, err := d.Runs(ctx)
	if err != nil {
		return nil, err
	}
	upgrades, err := d.Upgrades(ctx)
	if err != nil {
		return nil, err
	}
	newest := map[string]store.Past{}
	for _, r := range runs {
		newest[r.ID] = pastRun(r)
	}
	for _, u := range upgrades {
		if u.Started.IsZero() { // it has reached no node, and begins anew under another ID
			continue
		}
		p := pastUpgrade(u)
		p.Site = d.opts.Site
		newest[u.ID] = p
	}
	return newest, nil
}

// pastRun and pastUpgrade describe the jobs of other processes, of which only the state tells.
func pastRun(r api.RunInfo) store.Past {
	p := store.Past{ID: r.ID, Cluster: r.Cluster, Site: r.Site, Target: r.Until, By: r.By, Started: r.Started, Finished: r.Finished, Nodes: r.Nodes, Error: r.Error}
	if r.Summary != nil {
		p.Failed, p.Held = len(r.Summary.Failed), len(r.Summary.Held)
	}
	return asStored(p, !r.Finished.IsZero(), r.Stopped)
}

func pastUpgrade(u api.UpgradeInfo) store.Past {
	p := store.Past{
		ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, Target: u.Target, By: u.By, Started: u.Started, Finished: u.Finished,
		Nodes: u.Progress.Nodes, Failed: u.Progress.Failed, Held: u.Progress.Held, Error: cmp.Or(u.Error, u.Stopped),
	}
	givenUp := p.Failed+p.Held > 0
	return asStored(p, !u.Active && (givenUp || u.Stopped != "" || !u.Finished.IsZero()), u.Stopped != "" && !givenUp)
}

func asStored(p store.Past, ended, stopped bool) store.Past {
	switch p.Outcome = store.PastRunning; {
	case ended && stopped:
		p, _ = withOutcome(p, context.Canceled)
	case ended && p.Error != "":
		p, _ = withOutcome(p, errors.New(p.Error))
	case ended:
		p, _ = withOutcome(p, nil)
	}
	return p
}
