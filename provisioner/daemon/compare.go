package daemon

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// difference returns the plan that shows whether a request has work to do.
func (rc *reconciler) difference(ctx context.Context, g source.Generation, r api.UpgradeRequest) (rollout.Plan, error) {
	return rc.differenceThen(ctx, g, r, nil, func(context.Context, Upgrade) {})
}

// differenceThen is difference for some nodes, and calls then if the plan has running nodes.
func (rc *reconciler) differenceThen(
	ctx context.Context, g source.Generation, r api.UpgradeRequest, only selection, then func(context.Context, Upgrade),
) (rollout.Plan, error) {
	l, err := rc.leadership.leader()
	if err != nil {
		return rollout.Plan{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u, err := rc.rollouts.newUpgrade(ctx, l, r, g)
	if err != nil {
		return rollout.Plan{}, err
	}
	if only != nil {
		u.CompareOnly(only)
	}
	plan, err := u.Compare(ctx)
	if len(plan.Nodes) > 0 {
		then(ctx, u)
	}
	return plan, err
}

// Compare implements api.Controller.
func (d *Daemon) Compare(ctx context.Context, name string, selected api.NodeSelection) (api.Comparison, error) {
	if _, err := d.leadership.leader(); err != nil {
		return api.Comparison{}, err
	}
	g := d.inventory.newestGeneration()
	if !slices.ContainsFunc(g.Tree.Nodes, func(n inventory.Node) bool { return n.Cluster == name }) {
		return api.Comparison{}, api.NotFound("the inventory has no cluster %s", name)
	}
	only, err := newSelection(g, name, selected)
	if err != nil {
		return api.Comparison{}, err
	}
	c, _ := d.reconciler.differences(ctx, g, name, only)
	return c, ctx.Err()
}

// candidate is a request with its plan, or with the reason why it has none.
type candidate struct {
	request api.UpgradeRequest
	plan    rollout.Plan
	err     error
}

// differences makes the plans that people are shown, and from which the daemon chooses its next rollout.
// All are of one generation, because a commit between two of them could change which one goes first.
func (rc *reconciler) differences(ctx context.Context, g source.Generation, name string, only selection) (api.Comparison, []candidate) {
	defer g.Pin()()
	ctx, end := memo.Share(ctx)
	defer end()
	c := api.Comparison{Cluster: name, Time: time.Now().UTC(), Rollouts: []api.Rollout{}}
	settings := rc.settings.get()
	requests := cluster.Requests(g.Tree, name)
	candidates := make([]candidate, 0, len(requests))
	var once sync.Once // all requests observe the whole cluster
	findUnmanaged := func(ctx context.Context, u Upgrade) {
		once.Do(func() {
			var err error
			if c.Unmanaged, err = u.Unmanaged(ctx); err != nil {
				c.Unknown = append(c.Unknown, "cannot compare the cluster's members with the inventory: "+err.Error())
			}
		})
	}
	for _, r := range requests {
		plan, err := rc.differenceThen(ctx, g, r, only, findUnmanaged)
		candidates = append(candidates, candidate{r, plan, err})
	}
	candidates = installKeysFirst(rc.allowRevert(ctx, g, name, candidates))
	changes := make([]stopped, 0, len(candidates))
	for _, one := range candidates {
		plan, err := only.narrow(one.plan), one.err
		c.Nodes, c.Pending = max(c.Nodes, len(plan.Nodes)), append(c.Pending, pendingNodes(plan)...)
		unknown := cluster.Uncompared(plan)
		switch {
		case err != nil:
			unknown = []string{err.Error()}
		case len(plan.Differing()) > 0:
			r := cluster.Summary(one.plan)
			r.Selection, r.Automatic = one.request.Nodes, !rc.own && settings.starts(r)
			c.Rollouts, changes = append(c.Rollouts, r), append(changes, stoppedPlan(one.plan))
		}
		c.Unknown = append(c.Unknown, slices.DeleteFunc(unknown, func(u string) bool { return slices.Contains(c.Unknown, u) })...)
	}
	c.Running = slices.DeleteFunc(runningNodes(candidates), func(n api.RunningNode) bool { return !only.has(n.Node) })
	switch {
	case ctx.Err() != nil:
	case only == nil:
		rc.comparisons.keepComparison(c, changes, g)
	case rc.own: // it has no other one for the condition
		rc.comparisons.keepComparison(markAsPartial(c), changes, g)
	}
	return c, candidates
}

// runningNodes returns what the nodes have told the plans, by name.
func runningNodes(candidates []candidate) []api.RunningNode {
	byName, partial := map[string]api.RunningNode{}, map[string]bool{}
	for _, c := range candidates {
		for _, n := range c.plan.Nodes {
			partial[n.Node] = partial[n.Node] || len(cluster.Uncompared(rollout.Plan{Nodes: []rollout.PlanNode{n}})) > 0
			if n.Version == (release.Version{}) {
				continue
			}
			running := byName[n.Node]
			running.Node, running.Role = n.Node, cmp.Or(running.Role, n.Role)
			if kinds.Of(c.plan.Software).Version == kinds.KubernetesVersion {
				running.KubernetesVersion = n.Version.String()
			} else {
				running.TalosVersion = n.Version.String()
			}
			byName[n.Node] = running
		}
	}
	failed := slices.ContainsFunc(candidates, func(c candidate) bool { return c.err != nil })
	for name, running := range byName {
		running.Partial = failed || partial[name]
		byName[name] = running
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b api.RunningNode) int { return cmp.Compare(a.Node, b.Node) })
}

// Comparisons returns the newest comparison of each cluster of the inventory.
func (d *Daemon) Comparisons(context.Context) ([]api.Comparison, error) {
	g := d.inventory.newestGeneration()
	if g.Tree == nil {
		return nil, nil
	}
	newest := d.comparisons.listComparisons()
	var all []api.Comparison
	for _, name := range d.ownClusters(g.Tree) {
		if c, found := newest[name]; found {
			all = append(all, c)
		}
	}
	return all, nil
}
