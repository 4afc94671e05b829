package daemon

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// releaseRemovedNode takes a node out of the jobs that name it. The removal is done, so a failure is only logged.
func (mj *manualJobs) releaseRemovedNode(ctx context.Context, cluster, node string) {
	isRemoved := func(name string) bool { return name == node }
	hasOnlyIt := func(j record.OpenJob) bool { return j.Kind != record.KindRemoval && j.Nodes == node }
	err := errors.Join(
		mj.open.closeJobs(cluster, hasOnlyIt),
		mj.open.updateList(cluster, func(c *record.Cluster, _ upgrade.Run) {
			for i, j := range c.Open {
				if j.Kind == record.KindInstall {
					c.Open[i].Nodes = withoutNodes(j.Nodes, isRemoved)
				}
			}
		}),
		mj.rollouts.dropSelectedNode(ctx, cluster, node),
	)
	if err != nil {
		mj.opts.Log.Warn("an open job still names a removed node", "cluster", cluster, "node", node, "error", err)
	}
}

// dropSelectedNode takes a node out of the selection of the unfinished rollout. It ends a rollout that has no other.
func (ro *rolloutRunner) dropSelectedNode(ctx context.Context, cluster, node string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := ro.inventory.pinned(ctx)
	run, errRun := lastRun(ro.opts.Store, cluster)
	c, err := ro.registry(g).Find(cluster)
	if err := errors.Join(errRun, err); err != nil || !run.unfinished() || c.Started == nil || c.Started.Run != run.ID {
		return err
	}
	var request web.UpgradeRequest
	if err := json.Unmarshal(c.Started.Request, &request); err != nil || request.Nodes == "" {
		return err
	}
	request.Nodes = withoutNodes(request.Nodes, func(name string) bool { return name == node })
	if request.Nodes == "" {
		return ro.endEmptyRollout(ctx, g, cluster)
	}
	started := *c.Started
	if started.Request, err = json.Marshal(request); err != nil {
		return err
	}
	_, err = ro.registry(g).Update(cluster, func(c *record.Cluster) { c.Started = &started })
	return err
}

func (ro *rolloutRunner) endEmptyRollout(ctx context.Context, g source.Generation, cluster string) error {
	l, err := ro.leadership.leader()
	if err != nil {
		return err
	}
	u, err := ro.newUpgrade(ctx, l, web.UpgradeRequest{Cluster: cluster}, g)
	if err != nil {
		return err
	}
	_, err = u.Abandon(ctx)
	return errors.Join(err, ro.queue.dropRequested(cluster), ro.open.storeProgress(cluster))
}
