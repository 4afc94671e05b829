package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
)

// commitPlanTimeout limits the plan of a commit, including its wait for the plans of others.
const commitPlanTimeout = 5 * time.Minute

// PlanCommit says what the head of a branch of the daemon's remote would change in a cluster. It stores nothing.
func (d *Daemon) PlanCommit(ctx context.Context, cluster, commit string) (plan api.CommitPlan, err error) {
	settings := d.settings.get()
	src := d.inventory.currentSource()
	if !settings.PlanCommits {
		return plan, api.Invalid(errors.New("this daemon does not plan unmerged commits"), "set serve.git.planCommits in its settings, and restart it")
	}
	if _, err := d.leadership.leader(); err != nil {
		return plan, err
	}
	if src == nil {
		return plan, api.NotFound("this daemon's inventory is not from a git remote")
	}
	ctx, cancel := context.WithTimeout(ctx, commitPlanTimeout)
	defer cancel()
	err = src.Inspect(ctx, commit, func(p source.Proposal) (err error) {
		g := d.inventory.newestGeneration()
		defer g.Pin()()
		d.opts.Log.InfoContext(ctx, "planning an unmerged commit", "cluster", cluster, "commit", p.Hash)
		plan, err = d.host.PlanCommit(ctx, cluster, g, p)
		return err
	})
	if refusal, refused := errors.AsType[*source.Refusal](err); refused && refusal.Reason == source.Unreachable {
		return plan, api.Unavailable(err, "")
	} else if refused || errors.Is(err, source.ErrNoProposal) {
		return plan, api.Invalid(err, "")
	}
	for i, r := range plan.Rollouts {
		plan.Rollouts[i].Automatic = settings.starts(r)
	}
	return plan, err
}
