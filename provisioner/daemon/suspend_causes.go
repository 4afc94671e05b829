package daemon

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func stoppedPlan(plan rollout.Plan) stopped {
	what := stopped{kind: kinds.Of(plan.Software), values: map[string][]string{}}
	for _, n := range plan.Nodes {
		if values, known := plan.ValuesOf(n); known {
			what.values[n.Node] = values
		}
	}
	return what
}

// suspendFor suspends a cluster because a person has ended some work. A cluster that the inventory lacks has no automatic work.
func (su *suspender) suspendFor(ctx context.Context, cause, cluster string, what stopped) error {
	if g := su.inventory.newestGeneration(); len(nodesIn(g, cluster)) == 0 {
		return nil
	}
	_, err := su.suspend(store.Suspension{Cluster: cluster, Cause: cause, By: api.Caller(ctx)}, what)
	return err
}

// suspendForAbandon suspends nothing for a rollout that the inventory no longer asks for, because no commit could end that.
func (su *suspender) suspendForAbandon(ctx context.Context, cluster string, what stopped) error {
	g := su.inventory.newestGeneration()
	defer g.Pin()()
	run, err := lastRun(su.opts.Store, cluster)
	if err != nil || run.unfinished() && su.isWithdrawnRun(g, run) && su.hasWithdrawn(g, cluster, what.narrowToFailed(run.records), run.failed()) {
		return err
	}
	return su.suspendFor(ctx, store.SuspendedByAbandon, cluster, what)
}

// unfinishedRollout returns the rollout of a cluster that is active, waits, or was left unfinished.
func (ro *rolloutRunner) unfinishedRollout(cluster string) (what stopped, found bool, err error) {
	run, err := lastRun(ro.opts.Store, cluster)
	if err != nil {
		return what, false, err
	}
	r := ro.queue.findRequest(cluster)
	last := newestJobsOf[*rolloutOp](ro.jobs)[cluster]
	switch {
	case last.job != nil && !last.refused && (last.active() || run.unfinished() && last.past.ID == run.ID):
		return last.changes, true, nil
	case run.unfinished():
		what = run.changes()
	case r != nil:
		what = stopped{kind: kindOf(r.Request), values: map[string][]string{}}
	default:
		return what, false, nil
	}
	for _, compared := range ro.comparisons.listDiffering(cluster) {
		for node, values := range compared.values {
			if compared.kind.Name == what.kind.Name && len(what.values[node]) == 0 {
				what.values[node] = values
			}
		}
	}
	return what, true, nil
}

// suspendForDowngrade is called before the first node goes back, because the daemon would upgrade it again at once.
func (o *rolloutOp) suspendForDowngrade() error {
	plan := o.plan
	described := o.describePlan()
	downgrades := o.request.Downgrade && len(downgraded(plan)) > 0
	mayBeUpgradedAgain := o.recoversNode() && o.rollouts.suspender.refuseSuspended(plan.Cluster) == nil
	if described.refused || !downgrades && !mayBeUpgradedAgain {
		return nil
	}
	what := stopped{kind: described.changes.kind, values: map[string][]string{}}
	for _, n := range nodesIn(o.rollouts.inventory.newestGeneration(), plan.Cluster) { // the bad version may be meant for nodes that have not got it yet
		version, err := release.ParseVersion(n.TalosVersion)
		if err != nil {
			continue
		}
		stopsAbove := version.Compare(plan.Target) < 0 && slices.Contains(described.touches, n.Name)
		if version.Compare(plan.Target) > 0 || stopsAbove {
			what.values[n.Name] = []string{versionValue(n, what.kind)}
		}
	}
	if !slices.ContainsFunc(described.touches, func(node string) bool { return what.values[node] != nil }) {
		return nil // the inventory asks for the downgrade
	}
	_, err := o.rollouts.suspender.suspend(store.Suspension{Cluster: plan.Cluster, Cause: store.SuspendedByDowngrade, Reason: "to " + plan.Software.At(plan.Target), By: o.by}, what)
	return err
}

// suspendForFailure keeps the next node from what has just failed on one. A failed installation does not count: no running
// node was harmed, and the daemon tries it again only after its entry has changed.
func (su *suspender) suspendForFailure(failed planned, nodes []rollout.Record) {
	past, what := failed.past, failed.changes.narrowToFailed(nodes)
	reason := "in the " + past.What() + " " + past.ID
	if i := slices.IndexFunc(nodes, func(n rollout.Record) bool { return n.State == lifecycle.Failed }); i >= 0 {
		reason = nodes[i].Node + " (" + string(nodes[i].Verdict) + ") " + reason
	}
	if _, err := su.suspend(store.Suspension{Cluster: past.Cluster, Cause: store.SuspendedByFailure, Reason: reason}, what); err != nil {
		su.opts.Log.Error("the cluster could not be suspended after a failed node: run `provision suspend`", "cluster", past.Cluster, "run", past.ID, "error", err)
	}
}

// declinedMark names the mark with which earlier releases noted a stop or an abandon.
func declinedMark(cluster string, config bool) string {
	if config {
		return "config declined: " + cluster
	}
	return "upgrade declined: " + cluster
}

// declinedIn returns the value with which a declinedMark applies to a generation.
func declinedIn(g source.Generation, cluster string, config bool) string {
	if config {
		return "in " + g.ID
	}
	nodes := nodesIn(g, cluster)
	all := make([]string, 0, len(nodes))
	for _, n := range nodes {
		all = append(all, n.TalosVersion+" "+n.SchematicID+" "+n.KubernetesVersion)
	}
	slices.Sort(all)
	return digestOf(strings.Join(slices.Compact(all), "\n"))
}

// adoptDeclined turns a declinedMark into a suspension when it holds back a rollout. Until then it has no effect, and an old
// one must not suspend a cluster that works.
func (su *suspender) adoptDeclined(g source.Generation, cluster string, candidates []candidate) error {
	marks, err := su.opts.Store.Marks()
	if err != nil {
		return err
	}
	adopted := map[string]string{}
	for _, c := range candidates {
		what := stoppedPlan(c.plan)
		if name := declinedMark(cluster, what.kind.Configures); len(c.plan.Differing()) > 0 && marks[name] == declinedIn(g, cluster, what.kind.Configures) {
			if _, err := su.suspend(store.Suspension{Cluster: cluster, Cause: store.SuspendedByStop, Reason: "recorded by an earlier release"}, what); err != nil {
				return err
			}
			adopted[name] = ""
		}
	}
	return su.opts.Store.SetMarks(adopted)
}

func (su *suspender) forgetDeclined(cluster string) error {
	marks, err := su.opts.Store.Marks()
	for _, name := range []string{declinedMark(cluster, false), declinedMark(cluster, true)} {
		if err == nil && marks[name] != "" {
			err = su.opts.Store.SetMarks(map[string]string{name: ""})
		}
	}
	return err
}

// closeWithdrawn closes the rollouts of a kind that have not reached a node. The cleanup ends one that has.
func (su *suspender) closeWithdrawn(cluster, kind string) error {
	return su.open.updateList(cluster, func(c *record.Cluster, begun rollout.Run) {
		c.CloseJobs(func(j record.OpenJob) bool { return j.Kind == kind && j.Run != begun.ID })
	})
}
