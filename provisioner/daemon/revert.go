package daemon

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// revert returns the way back from a Talos upgrade, or nil if it has none.
func (r storedRun) revert() *record.Revert {
	if r.Software != rollout.SoftwareTalos {
		return nil
	}

	revert := &record.Revert{Run: r.ID, Version: r.Target.String(), From: map[string]string{}}

	for _, n := range r.records {
		if n.State != lifecycle.Held && n.From.Compare(r.Target) < 0 {
			revert.From[n.Node] = n.From.String()
		}
	}

	if len(revert.From) == 0 { // it was a downgrade itself, or only changed the schematic
		return nil
	}

	return revert
}

// noteRevert stores which nodes a withdrawn Talos upgrade has begun with, because the next rollout replaces its records.
func (ro *rolloutRunner) noteRevert(g source.Generation, run storedRun) error {
	revert := run.revert()
	if revert == nil {
		return nil
	}

	_, err := ro.registry(g).Update(run.Cluster, func(c *record.Cluster) { c.Revert = revert })

	return err
}

// isRevert reports whether a plan only takes back the upgrade that noteRevert has stored.
func (ro *rolloutRunner) isRevert(g source.Generation, plan rollout.Plan) bool {
	c, err := ro.registry(g).Find(plan.Cluster)

	return err == nil && takesBack(plan, c.Revert)
}

// takesBack reports whether every downgrade of a plan takes back the patch release that a withdrawn upgrade has installed.
func takesBack(plan rollout.Plan, revert *record.Revert) bool {
	if revert == nil {
		return false
	}

	return !slices.ContainsFunc(downgraded(plan), func(n rollout.PlanNode) bool {
		from, err := release.ParseVersion(revert.From[n.Node])
		isPatch := n.Version.Major == plan.Target.Major && n.Version.Minor == plan.Target.Minor

		return err != nil || !isPatch || n.Version.String() != revert.Version || plan.Target.Compare(from) < 0
	})
}

// downgraded returns the nodes of a Talos upgrade that are ahead of its target.
func downgraded(plan rollout.Plan) []rollout.PlanNode {
	return slices.DeleteFunc(slices.Clone(plan.Nodes), func(n rollout.PlanNode) bool {
		changes := n.Action == rollout.ActionUpgrade || n.Action == rollout.ActionResume
		return plan.Software != rollout.SoftwareTalos || !changes || n.Version.Compare(plan.Target) <= 0
	})
}

// allowRevert plans those candidates again with a downgrade that the daemon may take back by itself.
func (rc *reconciler) allowRevert(ctx context.Context, g source.Generation, name string, candidates []candidate) []candidate {
	c, err := rc.rollouts.registry(g).Find(name)
	if err != nil {
		return candidates
	}

	// A command that plans by itself lacks the daemon's settings, but can see that the daemon has started the last rollout.
	isPreview := rc.own && c.Started != nil && c.Started.Automatic
	revert, endsLastRun := c.Revert, false

	if isPreview {
		last, err := lastRun(rc.rollouts.opts.Store, name)
		endsLastRun = err == nil && !last.Withdrawn && rc.suspender.isWithdrawnRun(g, last)

		if endsLastRun {
			revert = cmp.Or(last.revert(), revert)
		}
	}

	for i, one := range candidates {
		isAutomatic := isPreview || !rc.own && rc.settings.get().allows(one.request)
		if isAutomatic && len(downgraded(one.plan)) > 0 && takesBack(one.plan, revert) {
			one.request.Downgrade = true
			one.plan, one.err = rc.difference(ctx, g, one.request)
		}

		if endsLastRun { // the daemon does so before it plans this generation
			one.plan.Findings = slices.DeleteFunc(one.plan.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeUnfinished })
		}

		candidates[i] = one
	}

	return candidates
}
