package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Upgrades returns the newest rolling upgrade of each cluster. They include upgrades that wait.
func (d *Daemon) Upgrades(context.Context) ([]api.UpgradeInfo, error) {
	all, err := d.rollouts.listUpgrades()
	if err != nil {
		return nil, err
	}
	jobs := newestJobsOf[*rolloutOp](d.jobs)
	for i := range all {
		u := &all[i]
		stored, err := readRollout(d.opts.Store, u.Cluster, u.ID)
		if err != nil {
			return nil, err
		}
		if j := jobs[u.Cluster]; j.job != nil && j.past.ID == u.ID && !j.refused {
			stored = stored.orPlanned(j.adapter.plan)
		}
		u.Progress = stored.progress(u.Active)
	}
	return all, nil
}

// listUpgrades joins the rollouts of the state with the jobs and the requests of this process.
func (ro *rolloutRunner) listUpgrades() ([]api.UpgradeInfo, error) {
	all, err := api.UpgradesOf(ro.opts.Store)
	if err != nil {
		return nil, err
	}
	holders, err := ro.opts.Store.Holders()
	if err != nil {
		return nil, err
	}
	requested := ro.queue.copyRequests()
	jobs := newestJobsOf[*rolloutOp](ro.jobs)
	for cluster, r := range requested {
		if !slices.ContainsFunc(all, func(u api.UpgradeInfo) bool { return u.Cluster == cluster }) && jobs[cluster].job == nil {
			all = append(all, api.UpgradeInfo{ID: r.Run, Cluster: cluster, Software: kindOf(r.Request).Stored, By: r.By, Nodes: []api.UpgradeNode{}})
		}
	}
	listed := map[string]bool{}
	for i := range all {
		u := &all[i]
		if j := jobs[u.Cluster]; j.job != nil && j.past.ID == u.ID {
			listed[u.Cluster] = true
			describeRollout(j, u)
		}
		if !u.Active && u.Finished.IsZero() && u.Stopped == "" && requested[u.Cluster] == nil && !isHeld(holders, u.Cluster) {
			u.Stopped = "the process that ran it has exited: " + continueHint(kinds.Of(u.Software), u.Cluster)
		}
	}
	for cluster, j := range jobs {
		if !listed[cluster] { // it is not in the store until it has touched a node
			info := api.UpgradeInfo{ID: j.past.ID, Cluster: cluster, Software: j.past.Kind, Target: j.past.Target, Started: j.past.Started, Nodes: []api.UpgradeNode{}}
			describeRollout(j, &info)
			if err := describeEndedTurns(j, &info); err != nil {
				return nil, err
			}
			all = append(all, info)
		}
	}
	for i := range all {
		if r := requested[all[i].Cluster]; r != nil && !all[i].Active {
			r.describeWait(&all[i], holders)
		}
	}
	return all, nil
}

// describeWait adds what the request waits for.
func (r *requestedUpgrade) describeWait(info *api.UpgradeInfo, holders []store.Holder) {
	info.Waits, info.Until = cmp.Or(r.waits, "the next reconciliation of the cluster"), r.backoff.until
	if r.isBehindJob() {
		info.Waits = describeEndOf(r.behind)
	}

	info.Request = new(r.Request)
	info.NeedsResume = len(info.Nodes) > 0 && info.Finished.IsZero() && r.Run != info.ID && !isHeld(holders, info.Cluster)
	info.Blocked, info.Obstacles = r.problem, r.obstacles
}

// isHeld reports whether this controller or another one works on the nodes of a cluster.
func isHeld(holders []store.Holder, cluster string) bool {
	return slices.ContainsFunc(holders, func(h store.Holder) bool { return strings.HasPrefix(h.Key, cluster+"/") })
}

// describeRollout adds what this process knows about its upgrade.
func describeRollout(j typedJob[*rolloutOp], info *api.UpgradeInfo) {
	info.By, info.After, info.Active, info.Request = j.past.By, j.after, j.active(), new(j.adapter.request)
	if info.Active {
		for _, stop := range j.adapter.plan.Stops {
			info.Stops = append(info.Stops, stop.String())
		}
		info.Stopped = "" // the store has the reason from the previous process
		return
	}
	info.Outcome, info.Error = j.outcome, fault.Text(j.err)
	info.Withdrawn = errors.Is(j.err, rollout.ErrWithdrawn)
	for _, f := range j.adapter.result.Findings {
		info.Findings = append(info.Findings, f.String())
	}
}

// describeEndedTurns adds the nodes of a config change that has given its place in the store back to a stopped rollout.
func describeEndedTurns(j typedJob[*rolloutOp], info *api.UpgradeInfo) error {
	if j.active() || j.adapter.stored.run.Finished.IsZero() || len(j.adapter.result.Nodes) == 0 {
		return nil
	}
	info.Finished = j.adapter.stored.run.Finished
	return convert(j.adapter.result.Nodes, &info.Nodes)
}

// upgradeInfo describes an upgrade that has just begun.
func (j *job) upgradeInfo() api.UpgradeInfo {
	return api.UpgradeInfo{
		ID: j.past.ID, Cluster: j.past.Cluster, Software: j.past.Kind, Target: j.past.Target, Active: true, By: j.past.By, After: j.after, Nodes: []api.UpgradeNode{},
	}
}

// abandoned describes an upgrade that has just been abandoned.
func (d *Daemon) abandoned(ctx context.Context, result rollout.Result) (api.UpgradeInfo, error) {
	all, err := d.Upgrades(ctx)
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	info := api.UpgradeInfo{ID: result.Run, Cluster: result.Cluster} // it is not listed if it has touched no node
	if i := slices.IndexFunc(all, func(u api.UpgradeInfo) bool { return u.Cluster == result.Cluster }); i >= 0 {
		info = all[i]
	}
	err = convert(result, &info.Abandoned)
	return info, err
}
