package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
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
	_, err = o.rollouts.registry(g).Update(o.plan.Cluster, func(c *record.Cluster) {
		c.Started = &record.StartedRollout{Run: described.past.ID, Request: request, Automatic: o.automatic, Commits: commits}
		if c.Revert != nil && o.plan.Software == upgrade.SoftwareTalos && c.Revert.Version == o.plan.Target.String() {
			c.Revert = nil // the version is wanted again
		}
	})
	return err
}

// PlanResume implements web.Resumer.
func (d *Daemon) PlanResume(ctx context.Context, cluster string) (plan web.Resumption, err error) {
	g := d.inventory.newestGeneration()
	defer g.Pin()()
	plan, errJob := d.manual.findNodeJob(ctx, cluster)
	run, errRun := lastRun(d.opts.Store, cluster)
	if err := errors.Join(errJob, errRun); err != nil {
		return plan, err
	}
	awaitsReboot := run.unfinished() && run.Software == upgrade.SoftwareReboot // a wipe is refused until its reboot has ended
	if plan.Removal != nil || plan.Wipe != nil && !awaitsReboot {
		return plan, nil
	}
	return d.planContinuation(ctx, g, cluster)
}

// planContinuation says how the installation and the rollout of a cluster go on.
func (d *Daemon) planContinuation(ctx context.Context, g source.Generation, cluster string) (plan web.Resumption, err error) {
	run, err := lastRun(d.opts.Store, cluster)
	if plan.Continues = d.rollouts.ownsRun(run); err != nil || len(nodesIn(g, cluster)) == 0 || plan.Continues {
		return plan, err
	}
	if plan.Install, err = d.installer.stoppedInstall(g, cluster); err != nil {
		return plan, err
	}
	c, err := d.registry(g).Find(cluster)
	if err != nil || c.Restore != nil {
		return plan, err
	}
	started, request := record.StartedRollout{}, web.UpgradeRequest{}
	if c.Started != nil {
		if started, err = *c.Started, json.Unmarshal(c.Started.Request, &request); err != nil {
			return plan, err
		}
	}
	request.Cluster, request.OutsideWindow, request.Continue = cluster, false, false
	withdrawn := d.suspender.isWithdrawnRun(g, run)
	switch {
	case withdrawn && !run.Withdrawn:
		plan.Withdrawn = true
	case run.unfinished():
		plan.Rollout = new(continuationOf(run, request, started.Run == run.ID))
		return plan, checkStoredSelection(g.Tree, *plan.Rollout)
	case !withdrawn && slices.ContainsFunc(run.records, func(n upgrade.Record) bool { return n.Verdict == upgrade.VerdictUndone }):
		if started.Run != run.ID {
			request = web.UpgradeRequest{Cluster: cluster, Config: true}
		}
		request.Retry, plan.Rollout = true, &request
	case d.comparisons.isBlockedBy(cluster, upgrade.CodeConfigUndone): // another rollout has replaced the records
		plan.Rollout = &web.UpgradeRequest{Cluster: cluster, Config: true, Retry: true}
	case started.Run != run.ID && !started.Automatic && d.wasStoppedEarly(ctx, cluster, started.Run):
		plan.Rollout = &request
	}
	return plan, nil
}

// checkStoredSelection explains a node name that the operator has not typed now, so that it is not reported as a typo.
func checkStoredSelection(tree *inventory.Tree, r web.UpgradeRequest) error {
	for _, hostlist := range []string{r.Nodes, r.Exclude} {
		if hostlist == "" {
			continue
		}
		if _, err := tree.Select(inventory.Selection{Nodes: []string{hostlist}}); err != nil {
			missing := fmt.Errorf("the unfinished rollout of %s names %s, and a file of that list was renamed or deleted", r.Cluster, hostlist)
			return web.Invalid(missing, rollout.RestoreNamesHint(r.Cluster))
		}
	}
	return nil
}

// stoppedInstall returns the request for those nodes of a stopped installation that the inventory still has, or nil.
func (in *installer) stoppedInstall(g source.Generation, cluster string) (*web.RunRequest, error) {
	runs, err := in.opts.Store.Runs()
	i := slices.IndexFunc(runs, func(r store.Run) bool { return r.Cluster == cluster && r.Stopped && r.Site == in.opts.Site })
	if err != nil || i < 0 {
		return nil, err
	}
	known, err := machines.Load(in.opts.Store)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, n := range known.Named(g.Tree.Nodes, cluster, runs[i].Nodes) {
		names = append(names, n.Name)
	}
	if slices.Sort(names); len(names) == 0 {
		return nil, nil
	}
	request := &web.RunRequest{Until: runs[i].Until, MaxFailures: runs[i].MaxFailures}
	c, err := in.registry(g).Find(cluster)
	if err == nil && c.Job != nil && c.Job.Run == runs[i].ID {
		err = json.Unmarshal(c.Job.Request, request)
	}
	request.Cluster, request.Nodes = cluster, wording.FoldNames(names)
	request.Selector, request.Exclude = "", "" // the names are their result
	if request.Reinstall != "" {
		request.Reinstall = wording.FoldNames(findApprovedReinstalls(runs[i], known, nodesIn(g, cluster)))
	}
	if request.Reinstall == "" {
		request.WipeDataDisks = "" // it is invalid alone
	}
	return request, err
}

// findApprovedReinstalls returns the present names of the machines that a run may wipe. The names in its request may
// belong to other machines by now (I11).
func findApprovedReinstalls(run store.Run, known *machines.Known, nodes []inventory.Node) (names []string) {
	if run.Approved == nil {
		return nil
	}
	for _, n := range nodes {
		entry, _ := run.Approved.Find(n.Name, known.Find(n, identity.Facts{}).ID)
		if slices.Contains(entry.Changes, approval.Reinstall) {
			names = append(names, n.Name)
		}
	}
	return names
}

// continuationOf returns the request that continues a rollout. Earlier releases did not store the one that began it.
func continuationOf(run storedRun, request web.UpgradeRequest, stored bool) web.UpgradeRequest {
	if !stored {
		kind := rollout.Of(run.Software)
		request = web.UpgradeRequest{Cluster: run.Cluster, Config: kind.Configures, Stops: kind.Versioned()}
		request.Downgrade = run.Approved != nil && slices.Contains(run.Approved.Accepted, approval.Downgrade)
	}
	request.Continue, request.To, request.ToKubernetes = true, "", "" // the stored rollout has its target
	return request
}

// wasStoppedEarly reports whether the newest job is a rollout that was stopped before its first node, and is still suspended.
func (d *Daemon) wasStoppedEarly(ctx context.Context, cluster, id string) bool {
	history, err := d.history.listHistory(cluster)
	return err == nil && len(history) > 0 && history[0].ID == id && history[0].Outcome == store.PastStopped && d.suspender.refuseSuspended(cluster) != nil
}

// wasApproved reports whether the cluster's last rollout is incomplete, its request is known, and its approval has every
// change of a plan (I18).
func (ro *rolloutRunner) wasApproved(plan upgrade.Plan) bool {
	run, err := lastRun(ro.opts.Store, plan.Cluster)
	if err != nil || !run.incomplete() || run.Approved == nil || run.Software != plan.Software || run.Target != plan.Target {
		return false
	}
	if c, err := ro.registry(ro.inventory.newestGeneration()).Find(plan.Cluster); err != nil || c.Started == nil || c.Started.Run != run.ID {
		return false
	}
	return !slices.ContainsFunc(plan.Approval().Machines, func(m approval.Machine) bool {
		entry, _ := run.Approved.Find(m.Node, m.ID)
		return len(entry.Changes) == 0 || m.Target != "" && m.Target != entry.Target
	})
}

// CleanUp implements web.Resumer.
func (d *Daemon) CleanUp(ctx context.Context, cluster string) (web.Cleanup, error) {
	g := d.inventory.newestGeneration()
	defer g.Pin()()
	if len(nodesIn(g, cluster)) == 0 {
		return web.Cleanup{}, refuseCluster(cluster)
	}
	defer d.comparisons.compareSoon(cluster)
	return d.rollouts.cleanUp(ctx, g, cluster, true)
}
