package daemon

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// keepPast stores the state of a run or an upgrade in the history of its cluster. An error is only
// logged, because the history is for people, and must not delay a machine.
func (d *Daemon) keepPast(p store.Past) {
	if err := d.opts.Store.SavePast(p); err != nil {
		d.opts.Log.Warn("a run is not up to date in the history of its cluster", "run", p.ID, "cluster", p.Cluster, "error", err)
	}
}

// History returns the runs and upgrades of a cluster, with the newest first. An empty cluster means all
// clusters.
func (d *Daemon) History(_ context.Context, cluster string) ([]store.Past, error) {
	return d.opts.Store.History(cluster)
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
		d.opts.Log.Warn("the history of clusters is not up to date, and may show ended runs as active", "error", err)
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
			now.Outcome, now.Error = store.PastStopped, "the process that worked on it has ended"
		}
		now.Target = p.Target
		d.keepPast(now)
	}
	for _, p := range newest {
		if p.ID != "" { // a requested upgrade has no ID before it begins
			d.keepPast(p)
		}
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
		p := pastUpgrade(u)
		p.Site = d.opts.Site
		newest[u.ID] = p
	}
	return newest, nil
}

// past describes a run for the history. If the run has an end, it includes the result.
func (j *runJob) past(site string, stopped bool) store.Past {
	p := store.Past{ID: j.id, Cluster: j.cluster, Site: site, By: j.by, Started: j.started, Finished: j.finished, Nodes: len(j.nodes)}
	for _, n := range j.plan.Nodes {
		if n.Action != provisioner.ActionSkip {
			p.Target = string(n.Until) // without a requested goal, the nodes may have different ones, and any of them will do
		}
	}
	if !j.finished.IsZero() {
		p.Failed, p.Held = len(j.summary.Failed), len(j.summary.Held)
	}
	if j.err != nil {
		p.Error = j.err.Error()
	}
	return withOutcome(p, stopped)
}

func pastRun(r web.RunInfo) store.Past {
	p := store.Past{ID: r.ID, Cluster: r.Cluster, Site: r.Site, Target: r.Until, By: r.By, Started: r.Started, Finished: r.Finished, Nodes: r.Nodes, Error: r.Error}
	if r.Summary != nil {
		p.Failed, p.Held = len(r.Summary.Failed), len(r.Summary.Held)
	}
	return withOutcome(p, r.Stopped)
}

// withOutcome adds the outcome of a run.
func withOutcome(p store.Past, stopped bool) store.Past {
	switch {
	case p.Finished.IsZero():
		p.Outcome = store.PastRunning
	case stopped:
		p.Outcome, p.Error = store.PastStopped, ""
	case p.Failed > 0 || p.Held > 0 || p.Error != "":
		p.Outcome = store.PastFailed
	default:
		p.Outcome = store.PastDone
	}
	return p
}

// newPast describes an upgrade that begins.
func newPast(j job, plan upgrade.Plan, site string) store.Past {
	p := store.Past{ID: j.id, Cluster: j.cluster, Site: site, Upgrade: true, Kind: string(plan.Software), Target: plan.Target.String(), By: j.by, Started: time.Now(), Outcome: store.PastRunning}
	for _, n := range plan.Nodes {
		if n.Action == upgrade.ActionUpgrade || n.Action == upgrade.ActionResume {
			p.Nodes++
		}
	}
	return p
}

// endedUpgrade adds the end of an upgrade.
func endedUpgrade(p store.Past, result upgrade.Result, err error) store.Past {
	p.Finished, p.Outcome = time.Now(), store.PastDone
	for _, n := range result.Nodes {
		countGivenUp(&p, string(n.State))
	}
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, upgrade.ErrClosed), errors.Is(err, upgrade.ErrWithdrawn):
		p.Outcome = store.PastStopped
	case err != nil:
		p.Outcome, p.Error = store.PastFailed, err.Error()
	}
	return p
}

func pastUpgrade(u web.UpgradeInfo) store.Past {
	p := store.Past{
		ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, Target: u.Target, By: u.By, Started: u.Started, Finished: u.Finished,
		Nodes: len(u.Nodes), Outcome: store.PastRunning, Error: cmp.Or(u.Error, u.Stopped),
	}
	for _, n := range u.Nodes {
		countGivenUp(&p, n.State)
	}
	switch {
	case u.Active:
	case p.Failed > 0 || p.Held > 0:
		p.Outcome = store.PastFailed
	case u.Stopped != "":
		p.Outcome = store.PastStopped
	case !u.Finished.IsZero():
		p.Outcome = store.PastDone
	}
	return p
}

// countGivenUp counts a node if it ended in the state Failed or Held.
func countGivenUp(p *store.Past, state string) {
	switch lifecycle.State(state) {
	case lifecycle.Failed:
		p.Failed++
	case lifecycle.Held:
		p.Held++
	default:
	}
}
