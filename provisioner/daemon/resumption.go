package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// noteStart stores the request of a rollout for `provision resume`.
func (o *rolloutOp) noteStart() error {
	described, g := o.describePlan(), o.rollouts.inventory.newestGeneration()
	defer g.Pin()()
	request, err := json.Marshal(o.request)
	if err != nil || described.refused || len(nodesIn(g, o.plan.Cluster)) == 0 {
		return err
	}
	commits := o.rollouts.comparisons.findCause(o.plan.Cluster, g)
	last, err := lastRun(o.rollouts.opts.Store, o.plan.Cluster)
	if err != nil {
		return err
	}
	preempted := last.findPreemptedBy(described.past.ID)
	_, err = o.rollouts.registry(g).Update(o.plan.Cluster, func(c *record.Cluster) {
		o.earlier = c.FindStarted(described.past.ID)
		started := &record.StartedRollout{Run: described.past.ID, Request: request, Automatic: o.automatic, Commits: commits}
		if stopped := c.FindStarted(preempted); stopped != nil {
			started.Preempted = new(*stopped)
			started.Preempted.Preempted = nil
		}
		if last := c.Started; o.automatic && last != nil && last.FailedGeneration == o.generation.ID {
			started.LacksImage = last.LacksImage // a retry proves nothing before it has pulled the image
			o.retriesPull = last.LacksImage
		}
		c.Started = started
		if c.Revert != nil && o.plan.Software == rollout.SoftwareTalos && c.Revert.Version == o.plan.Target.String() {
			c.Revert = nil // the version is wanted again
		}
	})
	return err
}

// forgetRefusedFlags puts the earlier request back after a continuation that was refused before it did anything, so that
// `provision resume` does not repeat a flag that may be the reason. The newer selection stays (I16).
func (o *rolloutOp) forgetRefusedFlags(c *record.Cluster) {
	var request api.UpgradeRequest
	started := c.FindStarted(o.upgrade.RunID())
	if started == nil || o.earlier == nil || json.Unmarshal(o.earlier.Request, &request) != nil {
		return
	}
	request.Nodes = o.request.Nodes
	request.Selector = o.request.Selector
	request.Exclude = o.request.Exclude
	text, err := json.Marshal(request)
	if err != nil {
		return
	}

	started.Request = text
	for i, j := range c.Open {
		if j.Run == started.Run && j.IsRollout() {
			c.Open[i].Request = text
			c.Open[i].Command = api.RolloutCommand(kinds.Of(o.plan.Software), request)
		}
	}
}

// PlanResume implements api.Controller.
func (d *Daemon) PlanResume(_ context.Context, cluster string) (plan api.Resumption, err error) {
	g := d.inventory.newestGeneration()
	defer g.Pin()()
	c, run, err := d.readStoppedJobs(cluster)
	if err != nil {
		return plan, err
	}
	plan.Continues = d.rollouts.ownsRun(run)
	for _, entry := range c.Open {
		plan.Open = append(plan.Open, showOpenJob(entry))
	}
	next, found := chooseNextJob(c.Open, run)
	switch {
	case len(nodesIn(g, cluster)) == 0:
		return plan, nil
	case found:
		err = planOrder(&plan, cluster, next, c)
		return plan, err
	case plan.Continues, c.Restore != nil:
		return plan, nil
	}
	err = d.planContinuation(&plan, g, c, run)
	return plan, err
}

// readStoppedJobs returns the record of a cluster with every open job that no process works on, and its newest rollout.
func (d *Daemon) readStoppedJobs(cluster string) (c record.Cluster, run storedRun, err error) {
	if c, err = d.registry(d.inventory.newestGeneration()).Find(cluster); err != nil {
		return c, run, err
	}
	stopped, err := d.open.listStopped(cluster, c)
	if err != nil {
		return c, run, err
	}
	run, err = lastRun(d.opts.Store, cluster)
	c.Open = d.addEngineJobs(stopped, c, run)
	return c, run, err
}

// addEngineJobs adds the stopped rollout and the restore that are not listed, because the daemon or an earlier release has begun them.
func (d *Daemon) addEngineJobs(stopped []record.OpenJob, c record.Cluster, run storedRun) []record.OpenJob {
	isListed := func(id string) bool {
		return slices.ContainsFunc(stopped, func(j record.OpenJob) bool { return j.Run == id })
	}
	if run.unfinished() && !isListed(run.ID) && !d.rollouts.ownsRun(run) {
		stopped = slices.Insert(stopped, 0, record.OpenJob{Run: run.ID, Kind: kinds.Of(run.Software).Name})
	}
	if c.Restore != nil && !isListed(c.Restore.Run) && !hasActive[*restoreOp](d.jobs, run.Cluster) {
		stopped = append(stopped, record.OpenJob{Run: c.Restore.Run, Kind: record.KindRestore})
	}
	for i, j := range stopped {
		if j.Run == run.ID && j.IsRollout() { // it blocks all other rollouts, so nobody has forgotten it
			stopped[i].Overtaken = false
		}
	}
	return stopped
}

func showOpenJob(j record.OpenJob) api.OpenJob {
	return api.OpenJob{ID: j.Run, Kind: j.Kind, Nodes: j.Nodes, Wipes: len(j.Targets) > 0, Command: j.Command, Overtaken: j.Overtaken}
}

// chooseNextJob returns the newest order, unless that is overtaken. It leaves the rollout that has begun to planContinuation,
// which also finishes the reboot of a wipe.
func chooseNextJob(stopped []record.OpenJob, run storedRun) (next record.OpenJob, found bool) {
	for _, j := range slices.Backward(stopped) {
		hasBegun := j.Run == run.ID && run.unfinished()
		if !j.Overtaken && !hasBegun {
			return j, true
		}
	}
	return next, false
}

// planOrder puts the request of an open job into the field of its kind.
func planOrder(plan *api.Resumption, cluster string, j record.OpenJob, c record.Cluster) (err error) {
	plan.Job = j.Run
	switch j.Kind {
	case record.KindInstall:
		err = json.Unmarshal(j.Request, &plan.Install)
	case record.KindRemoval:
		plan.Removal = &api.RemovalRequest{}
		err = json.Unmarshal(j.Request, plan.Removal)
		plan.Removal.Cluster = cluster
	case record.KindWipe:
		plan.Wipe = &api.WipeRequest{}
		err = json.Unmarshal(j.Request, plan.Wipe)
		plan.Wipe.Cluster = cluster
	case record.KindRestore:
		plan.Restore = &api.RestoreRequest{}
		if c.Restore == nil { // otherwise that has its snapshot and its flags
			err = json.Unmarshal(j.Request, plan.Restore)
		}
		plan.Restore.Cluster = cluster
	default:
		plan.Rollout = &api.UpgradeRequest{}
		err = json.Unmarshal(j.Request, plan.Rollout)
		plan.Rollout.Cluster = cluster
	}
	return err
}

// planContinuation says how the newest rollout that has reached a node goes on.
func (d *Daemon) planContinuation(plan *api.Resumption, g source.Generation, c record.Cluster, run storedRun) error {
	cluster := run.Cluster
	var request api.UpgradeRequest
	started := c.FindStarted(run.ID)
	isStored := started != nil
	if isStored {
		if err := json.Unmarshal(started.Request, &request); err != nil {
			return err
		}
	}
	request.Cluster, request.OutsideWindow, request.Continue = cluster, false, false
	request.AcceptDegradedStorage = false // the approval has what was accepted
	withdrawn := d.suspender.isWithdrawnRun(g, run)
	switch {
	case withdrawn && !run.Withdrawn:
		plan.Withdrawn = true
	case run.unfinished():
		plan.Job = run.ID
		plan.Rollout = new(continuationOf(run, request, isStored))
		plan.Recovers = slices.ContainsFunc(run.records, func(n rollout.Record) bool { return n.Recovers })
		excluded, err := d.open.findPresentNames(g, cluster, plan.Rollout.Exclude)
		if err != nil {
			return err
		}
		plan.Rollout.Exclude = wording.FoldNames(excluded)
		return checkStoredSelection(g.Tree, run.ID, *plan.Rollout)
	case !withdrawn && slices.ContainsFunc(run.records, func(n rollout.Record) bool { return n.Verdict == rollout.VerdictUndone }):
		if !isStored {
			request.Config = true
		}
		request.Retry = true
		plan.Rollout = &request
	case d.comparisons.isBlockedBy(cluster, finding.CodeConfigUndone): // another rollout has replaced the records
		plan.Rollout = &api.UpgradeRequest{Cluster: cluster, Config: true, Retry: true}
	}
	return nil
}

// checkStoredSelection explains a node name that the operator has not typed now, so that it is not reported as a typo.
func checkStoredSelection(tree *inventory.Tree, job string, r api.UpgradeRequest) error {
	if r.Nodes == "" {
		return nil
	}
	if _, err := tree.Select(inventory.Selection{Nodes: []string{r.Nodes}}); err != nil {
		missing := fmt.Errorf("the unfinished rollout of %s names %s, and a file of that list was renamed or deleted", r.Cluster, r.Nodes)
		return api.Invalid(missing, kinds.RestoreNamesHint(r.Cluster, job))
	}
	return nil
}

// continuationOf returns the request that continues a rollout. Earlier releases did not store the one that began it.
func continuationOf(run storedRun, request api.UpgradeRequest, stored bool) api.UpgradeRequest {
	if !stored {
		kind := kinds.Of(run.Software)
		request = api.UpgradeRequest{Cluster: run.Cluster, Config: kind.Configures, Stops: kind.Versioned()}
		request.Downgrade = run.Approved != nil && slices.Contains(run.Approved.Accepted, approval.Downgrade)
	}
	request.Continue, request.To, request.ToKubernetes = true, "", "" // the stored rollout has its target
	return request
}

// wasApproved reports whether the cluster's last rollout is incomplete, its request is known, and its approval has every
// change of a plan (I18).
func (ro *rolloutRunner) wasApproved(plan rollout.Plan) bool {
	run, err := lastRun(ro.opts.Store, plan.Cluster)
	if err != nil || !run.incomplete() || run.Approved == nil || run.Software != plan.Software || run.Target != plan.Target {
		return false
	}
	if c, err := ro.registry(ro.inventory.newestGeneration()).Find(plan.Cluster); err != nil || c.FindStarted(run.ID) == nil {
		return false
	}
	return !slices.ContainsFunc(plan.Approval().Machines, func(m approval.Machine) bool {
		entry, _ := run.Approved.Find(m.Node, m.ID)
		return len(entry.Changes) == 0 || m.Target != "" && m.Target != entry.Target
	})
}

// CleanUp implements api.Controller.
func (d *Daemon) CleanUp(ctx context.Context, cluster string) (api.Cleanup, error) {
	g := d.inventory.newestGeneration()
	defer g.Pin()()
	if len(nodesIn(g, cluster)) == 0 {
		return api.Cleanup{}, refuseCluster(cluster)
	}
	defer d.comparisons.compareSoon(cluster)
	return d.rollouts.cleanUp(ctx, g, cluster, true)
}
