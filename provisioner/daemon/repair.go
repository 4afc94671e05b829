package daemon

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// errUnfinished is wrapped by the error about a rollout that the daemon does not continue by itself.
var errUnfinished = errors.New("is unfinished")

// repairPlan returns the plan of an automatic request, and whether it repairs a node that a config has broken. Such a
// plan continues the rollout that has failed.
func (d *Daemon) repairPlan(ctx context.Context, r web.UpgradeRequest) (upgrade.Plan, bool) {
	if !r.Config {
		return upgrade.Plan{}, false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	op, err := d.planRollout(ctx, web.UpgradeRequest{Cluster: r.Cluster, Config: true}, "", true)
	if err != nil {
		return upgrade.Plan{}, false
	}
	return op.plan, op.plan.Repairs()
}

// isCorrected reports whether a commit has changed every config of a failed job while that still waited for its node. A
// suspension would name the correction as its target, and so never end (I19).
func (o *rolloutOp) isCorrected(ctx context.Context) bool {
	if o.d.own { // a command has one generation
		return false
	}
	plan, repairs := o.d.repairPlan(ctx, o.request)
	configs := stoppedPlan(o.plan).configs
	return repairs && !slices.ContainsFunc(plan.Nodes, func(n upgrade.PlanNode) bool {
		failed, planned := configs[n.Node]
		return planned && (n.Config == failed || n.Config == "")
	})
}
