package daemon

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file closes the jobs whose result only the nodes themselves show (I29). A failure is only logged, because the job then
// stays open, and to continue a finished job changes nothing.

// observeNodes plans a plain installation of some nodes, for what the plan sees. It changes nothing.
func observeNodes(ctx context.Context, l *leading, g source.Generation, name string, selects func(node string) bool) ([]install.PlanNode, error) {
	nodes := slices.DeleteFunc(nodesIn(g, name), func(n inventory.Node) bool { return !selects(n.Name) })
	if len(nodes) == 0 {
		return nil, nil
	}

	plan, err := l.controller.Plan(ctx, install.Request{Cluster: name, Selected: nodes, WithoutSecrets: true})

	return plan.Nodes, err
}

// isRunningMember is false for a node that the plan objects to, and for one that an interrupted run has to finish.
func isRunningMember(n install.PlanNode) bool {
	settled := []api.Action{api.ActionDone, api.ActionFollow, api.ActionSkip}

	return n.RunsInstallation() && slices.Contains(settled, n.Action)
}

// findMembers returns the nodes that the run has booted as new ones, and that have come up with an installation of their cluster.
func (o *installOp) findMembers(ctx context.Context) (members []string) {
	configured := map[string]bool{}
	for _, n := range slices.Concat(o.summary.Failed, o.summary.Held) {
		configured[n.Name] = api.Cause(n.Cause) == api.CauseConfigured && n.Attempts > 0 && !n.Reinstall
	}

	g := o.installer.inventory.newestGeneration()
	observed, err := observeNodes(ctx, o.l, g, o.plan.Cluster, func(node string) bool { return configured[node] })
	if err != nil {
		o.installer.opts.Log.Warn("the configured nodes of a run could not be observed", "run", o.plan.RunID(), "error", err)
	}

	for _, n := range observed {
		if isRunningMember(n) {
			members = append(members, n.Node)
		}
	}

	return members
}

// settleHealthy takes the nodes that a probe has found healthy out of the installations that have given them up. health is by
// the IDs of the nodes.
func (oj *openJobs) settleHealthy(health map[string]api.NodeHealth, isBusy func(cluster string) bool) error {
	records, err := oj.opts.Store.Clusters()
	if err != nil {
		return err
	}

	for _, c := range records {
		hasInstall := slices.ContainsFunc(c.Open, func(j record.OpenJob) bool { return j.Kind == record.KindInstall })
		if !hasInstall || isBusy(c.Name) {
			continue
		}

		if err := oj.settleHealthyOf(c.Name, health); err != nil {
			return err
		}
	}

	return nil
}

func (oj *openJobs) settleHealthyOf(name string, health map[string]api.NodeHealth) error {
	_, isInterrupted, err := oj.opts.Store.UnfinishedRun(name, oj.opts.Site)
	if err != nil || isInterrupted { // only an open job lets an operator continue or end that run
		return err
	}

	nodes, err := oj.opts.Store.Nodes(name)
	if err != nil {
		return err
	}

	recovered := map[string]bool{}
	for _, n := range nodes {
		isHealthy := health[name+"/"+n.Name].Status == lifecycle.Healthy
		lacksWorkloads := api.Cause(n.Cause) == api.CauseWorkloads // no probe looks at them
		recovered[n.Name] = isHealthy && lifecycle.State(n.State).GivenUp() && !lacksWorkloads
	}

	return oj.updateList(name, func(c *record.Cluster, _ rollout.Run) {
		for i, entry := range c.Open {
			if entry.Kind == record.KindInstall && entry.Site == oj.opts.Site {
				c.Open[i] = withoutRecovered(entry, recovered)
			}
		}

		c.CloseJobs(hasNoNodeLeft)
	})
}

// withoutRecovered keeps a target that still runs the installation which it is to lose.
func withoutRecovered(entry record.OpenJob, recovered map[string]bool) record.OpenJob {
	entry.Targets = slices.Clone(entry.Targets)
	for i, target := range entry.Targets {
		if target.Emptied && recovered[target.Node] {
			entry.Targets[i].Reinstalled = true
		}
	}

	entry.Nodes = withoutNodes(entry.Nodes, func(node string) bool { return recovered[node] && !awaitsWipe(entry, node) })

	return entry
}

// fulfilledTimeout limits how long the end of a job waits for the nodes of other jobs.
const fulfilledTimeout = 30 * time.Second

// closeFulfilled closes the upgrades and config changes that never reached a node, and whose nodes run what they ask for.
// It follows a job that may have brought that about.
func (oj *openJobs) closeFulfilled(ctx context.Context, l *leading, ended *job) error {
	name := ended.past.Cluster

	c, err := oj.registry(oj.inventory.newestGeneration()).Find(name)
	if err != nil {
		return err
	}

	var begun rollout.Run
	if _, err := oj.opts.Store.UpgradeRun(name, &begun); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, fulfilledTimeout)
	defer cancel()

	for _, entry := range c.Open {
		hasBegun := entry.Run == begun.ID || entry.Run == ended.past.ID
		if hasBegun || !hasComparableResult(entry) {
			continue
		}

		isFulfilled, err := oj.isFulfilled(ctx, l, name, entry)
		if err == nil && isFulfilled {
			err = oj.closeJobs(name, func(j record.OpenJob) bool { return j.Run == entry.Run })
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// hasComparableResult is false for a reboot and a defragmentation, which leave nothing that a node could be compared with.
func hasComparableResult(entry record.OpenJob) bool {
	for _, kind := range kinds.Kinds {
		if kind.Name == entry.Kind {
			return kind.Versioned() || kind.Configures
		}
	}

	return false
}

func (oj *openJobs) isFulfilled(ctx context.Context, l *leading, name string, entry record.OpenJob) (bool, error) {
	var request api.UpgradeRequest
	if err := json.Unmarshal(entry.Request, &request); err != nil {
		return false, err
	}

	request.Cluster = name

	u, err := oj.host.Upgrade(ctx, request, oj.inventory.pinned(ctx), l.controller, func(store.Event) {})
	if err != nil {
		return false, err
	}

	plan, err := u.Compare(ctx)
	if err != nil {
		return false, err
	}

	return len(plan.Nodes) > 0 && len(plan.Differing()) == 0 && len(cluster.Uncompared(plan)) == 0, nil
}
