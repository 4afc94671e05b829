package daemon

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/internal/fault"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// PlanRemoval says what the removal of a node would do.
func (d *Daemon) PlanRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalPlanAnswer, error) {
	var answer web.RemovalPlanAnswer
	if _, err := d.leader(); err != nil {
		return answer, err
	}
	_, g := d.current()
	removal, err := d.opts.Host.Removal(ctx, r, web.Caller(ctx), g, d.published)
	if err != nil {
		return answer, err
	}
	plan, err := removal.Plan(ctx)
	if err != nil {
		return answer, err
	}
	answer.Digest = plan.Digest()
	err = convert(plan, &answer.Plan)
	return answer, err
}

// StartRemoval starts the removal of a node. The removal makes its own plan, and refuses to continue if
// the plan has an objection or is not the confirmed one. After a restart the daemon does not continue it, because a
// person may have stopped the daemon to save the node.
func (d *Daemon) StartRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.RemovalInfo{}, err
	}
	running, cancel := context.WithCancel(l.ctx)
	removal, err := d.opts.Host.Removal(running, r, web.Caller(ctx), d.pinned(running), d.published)
	if err != nil {
		cancel()
		return web.RemovalInfo{}, err
	}
	if r, able := removal.(*cluster.Removal); able && !d.own {
		r.Follow(d.newestGeneration)
	}
	j := &job{
		lane: removals, nodes: []string{r.Node}, cancel: cancel, work: removal.Run, remains: removal.Remains(),
		past: store.Past{ID: removal.RunID(), Cluster: r.Cluster, Kind: string(upgrade.SoftwareRemoval), Target: r.Node, By: web.Caller(ctx), Nodes: 1},
	}
	if err := d.start(running, l, j); err != nil {
		return web.RemovalInfo{}, err
	}
	return j.removalInfo(true), nil
}

func (j *job) removalInfo(active bool) web.RemovalInfo {
	info := web.RemovalInfo{ID: j.past.ID, Cluster: j.past.Cluster, Node: j.past.Target, By: j.past.By, After: j.after, Active: active}
	if !active {
		info.Outcome, info.Error, info.Remains = j.outcome, fault.Text(j.err), j.remains
	}
	return info
}

// Removals returns the newest removal of each cluster in this process.
func (d *Daemon) Removals(context.Context) ([]web.RemovalInfo, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]web.RemovalInfo, 0, len(d.jobs))
	for _, j := range d.newestJobs(removals) {
		all = append(all, j.removalInfo(j.active()))
	}
	slices.SortFunc(all, func(a, b web.RemovalInfo) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return all, nil
}

// hookEnder is an Upgrade that can run the steps "after" that an interrupted removal owes.
type hookEnder interface {
	EndRemovalHooks(ctx context.Context) error
}

// endRemovalHooks is needed because the daemon does not continue a removal.
func (d *Daemon) endRemovalHooks(l *leading, name string) error {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	u, _ := d.opts.Host.Upgrade(ctx, web.UpgradeRequest{Cluster: name}, d.pinned(ctx), l.controller, d.published) // the comparison reports an error
	if ender, able := u.(hookEnder); able {
		return ender.EndRemovalHooks(ctx)
	}
	return nil
}
