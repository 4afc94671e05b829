package daemon

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// releaseRemovedNode takes a node out of the jobs that name it. The removal is done, so a failure is only logged.
func (mj *manualJobs) releaseRemovedNode(ctx context.Context, cluster, node string) {
	isRemoved := func(name string) bool { return name == node }
	hasOnlyIt := func(j record.OpenJob) bool { return j.Kind != record.KindRemoval && j.Nodes == node }
	err := errors.Join(
		mj.open.closeJobs(cluster, hasOnlyIt),
		mj.open.updateList(cluster, func(c *record.Cluster, _ rollout.Run) {
			for i, j := range c.Open {
				if j.Kind == record.KindInstall {
					c.Open[i].Nodes = withoutNodes(j.Nodes, isRemoved)
				}
			}
		}),
		mj.rollouts.dropSelectedNode(ctx, cluster, node),
	)
	mj.rollouts.queue.retryUpgrades() // one may have waited for this node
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
	if err := errors.Join(errRun, err); err != nil || !run.unfinished() || c.FindStarted(run.ID) == nil {
		return err
	}
	var request api.UpgradeRequest
	if err := json.Unmarshal(c.FindStarted(run.ID).Request, &request); err != nil || request.Nodes == "" {
		return err
	}
	request.Nodes = withoutNodes(request.Nodes, func(name string) bool { return name == node })
	if request.Nodes == "" {
		return ro.endEmptyRollout(ctx, g, cluster)
	}
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	_, err = ro.registry(g).Update(cluster, func(c *record.Cluster) {
		if started := c.FindStarted(run.ID); started != nil {
			started.Request = text
		}
	})
	return errors.Join(err, ro.queue.narrowRequest(cluster, run.ID, request.Nodes))
}

func (ro *rolloutRunner) endEmptyRollout(ctx context.Context, g source.Generation, cluster string) error {
	l, err := ro.leadership.leader()
	if err != nil {
		return err
	}
	u, err := ro.newUpgrade(ctx, l, api.UpgradeRequest{Cluster: cluster}, g)
	if err != nil {
		return err
	}
	result, err := u.Abandon(ctx)
	if err == nil {
		err = ro.closeRollout(cluster, result.Run)
	}
	return errors.Join(err, ro.queue.dropRequested(cluster))
}
