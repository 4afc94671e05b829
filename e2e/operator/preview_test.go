package operator_test

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// preview is a plan, and the machines at its time. Until the next event or command, the daemon is bound by it.
type preview struct {
	plan   *printedPlan
	before map[string]machineState
}

func (j *judge) openPreview(plan *printedPlan) {
	if plan != nil {
		j.preview = &preview{plan: plan, before: j.readFleet()}
	}
}

// openResumption skips a `resume` that continues a job, which has a plan of its own.
func (j *judge) openResumption(plan *printedPlan) {
	if plan != nil && !plan.Condition.Has(api.BlockerRolloutFailed, api.BlockerRolloutStopped, api.BlockerInstallStopped, api.BlockerRemoval) {
		j.openPreview(plan)
	}
}

var installingActions = []api.Action{api.ActionInstall, api.ActionConfigure, api.ActionResume, api.ActionFollow}

// closePreview reports what the daemon has done beyond the plan.
func (j *judge) closePreview() {
	p := j.preview
	j.preview = nil
	if p == nil {
		return
	}

	now := j.readFleet()

	for _, n := range p.plan.Nodes {
		was := p.before[n.Node]
		is := now[n.Node]
		isNew := is.installation != was.installation
		keepsRunning := was.version != "" && is.version != "" && !isNew

		if isNew && !slices.Contains(installingActions, n.Action) {
			j.report(rulePredictable, "the plan says %q for %s, and the daemon has installed it", n.Action, n.Node)
		}
		if keepsRunning && is.version != was.version {
			j.checkRollout(p.plan, "talos", n.Node)
		}
		if keepsRunning && is.patch != was.patch {
			j.checkRollout(p.plan, "config", n.Node)
		}
	}
}

// checkRollout judges the change of a node. Other work of the plan may have removed what blocked its rollout.
func (j *judge) checkRollout(plan *printedPlan, kind, node string) {
	i := slices.IndexFunc(plan.Rollouts, func(r api.Rollout) bool {
		return r.Kind == kind && slices.ContainsFunc(r.Nodes, func(n api.RolloutNode) bool { return n.Node == node })
	})

	switch {
	case i < 0:
		j.report(rulePredictable, "the plan has no %s rollout for %s, and the daemon has made one", kind, node)
	case !plan.hasWork():
		j.report(rulePredictable, "the plan calls the %s rollout blocked by %q, and the daemon has made it", kind, plan.Rollouts[i].Obstacles)
	}
}

func isBlocked(r api.Rollout) bool {
	return slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return !o.LeavesOut })
}

// hasWork reports whether the plan has an installation, or a rollout that it does not call blocked.
func (p *printedPlan) hasWork() bool {
	return p.Count(installingActions...) > 0 || slices.ContainsFunc(p.Rollouts, func(r api.Rollout) bool { return !isBlocked(r) })
}

// checkIdleDaemon reports work in the plan that the daemon does not do, although nothing says that it waits or needs the operator.
func (j *judge) checkIdleDaemon() {
	plan := j.w.readPlan()
	if !leavesWorkToDaemon(plan) {
		return
	}

	before := j.w.describeFacts()
	j.w.settle()

	if j.w.describeFacts() == before && leavesWorkToDaemon(j.w.readPlan()) {
		j.report(rulePredictable, "the plan says %q and asks nothing of the operator, but the daemon is idle", plan.Summary)
	}
}

func leavesWorkToDaemon(plan *printedPlan) bool {
	if plan == nil {
		return false
	}

	isPromised := slices.ContainsFunc(plan.Condition.Work, func(w api.NodeWork) bool { return w.By == api.ByDaemon })
	isUnexplained := plan.hasWork() && len(plan.Condition.Blockers) == 0

	return isPromised || isUnexplained
}
