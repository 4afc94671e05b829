package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// continueUpgrade plans a requested upgrade, and executes it if nothing prevents this. After an error, the
// upgrade has not begun.
func (rc *reconciler) continueUpgrade(l *leading, r *requestedUpgrade) error {
	request, err := rc.nextRequestOrCure(l.ctx, r)
	if g := rc.inventory.newestGeneration(); err == nil && !request.Continue && len(nodesIn(g, request.Cluster)) == 0 {
		rc.events.announce(request.Cluster, "", lifecycle.Pending, "the waiting "+kindOf(r.Request).Noun+" was dropped, because the inventory no longer has the cluster", nil)
		return rc.queue.dropRequested(request.Cluster)
	}
	if err == nil && r.Automatic {
		err = rc.suspender.refuseAutomatic(request)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	op, err := rc.planRequested(ctx, request, r)
	if err != nil {
		return err
	}
	plan := op.plan
	if r.Confirmed != nil && !request.Continue {
		if refusal := approval.AuthorizePlan(*r.Confirmed, plan.Approval()); refusal != nil { // I18
			rc.events.announce(request.Cluster, r.Run, lifecycle.Held, "the waiting "+kindOf(r.Request).Noun+" was dropped, because "+refusal.Text+": request it again", nil)
			return rc.queue.dropRequested(request.Cluster)
		}
	}
	switch {
	case r.Automatic && rc.needsOperator(request, plan):
		return rc.dropNeedless(request)
	case r.waitsOutProblems() && rc.isBlocked(r, request, plan):
		return blockedPlan{plan}
	case r.Automatic && isNeedlessDefrag(request, plan):
		return rc.dropNeedless(request)
	}
	return rc.runRequested(ctx, l, r, op, cancel)
}

// needsOperator reports whether the target has changed since the comparison, to one that no daemon takes a cluster to.
func (rc *reconciler) needsOperator(request api.UpgradeRequest, plan rollout.Plan) bool {
	isDowngrade := request.Downgrade && !rc.rollouts.isRevert(rc.inventory.newestGeneration(), plan)

	return isDowngrade || !request.Continue && cluster.Summary(plan).Untested
}

// nextRequestOrCure lets an automatic config change pass the unfinished rollout that it may cure (I24).
func (rc *reconciler) nextRequestOrCure(ctx context.Context, r *requestedUpgrade) (api.UpgradeRequest, error) {
	request, err := rc.nextRequest(r)
	if !r.Automatic || !errors.Is(err, errUnfinished) {
		return request, err
	}
	cure := api.UpgradeRequest{Cluster: request.Cluster, Config: true}
	if !rc.settings.get().allows(cure) || !rc.rollouts.mayCure(ctx, cure) {
		return request, err
	}
	if request.Config {
		return request, nil
	}

	// The comparison has chosen the stopped upgrade, because versions come before configs.
	rc.queue.mu.Lock()
	defer rc.queue.mu.Unlock()
	r.Request = cure
	return cure, nil
}

// isBlocked reports whether a plan must wait for the end of a problem.
func (rc *reconciler) isBlocked(r *requestedUpgrade, request api.UpgradeRequest, plan rollout.Plan) bool {
	if cluster.Admit(plan, request.Continue) != nil || r.inherited && awaitsCluster(request, plan) {
		return true
	}
	wasBlocked := rc.queue.blockedUpgrades()[request.Cluster] != ""
	return wasBlocked && !isUrgent(plan) && stillBlocked(plan)
}

// awaitsCluster reports whether a rollout that was interrupted would only fail its node, as while the cluster starts after a power
// cut. A rollout that uses the BMCs may be what brings the Kubernetes API back.
func awaitsCluster(r api.UpgradeRequest, plan rollout.Plan) bool {
	usesBMC := r.BMCRescue || r.Method == cluster.MethodPXE
	isDown := slices.ContainsFunc(plan.Blocked(), func(f finding.Finding) bool { return f.Code == finding.CodeKubernetesAPI })
	return isDown && !usesBMC
}

// planRequested plans the next rollout of a request.
func (rc *reconciler) planRequested(ctx context.Context, request api.UpgradeRequest, r *requestedUpgrade) (*rolloutOp, error) {
	if r.Automatic && !request.Continue { // a node may have recovered since the comparison, and must not stay out of service
		if err := rc.rollouts.endWithdrawn(ctx, rc.inventory.pinned(ctx), request.Cluster); err != nil {
			return nil, err
		}
	}
	return rc.rollouts.planRollout(ctx, request, r.By, r.Automatic)
}

// isNeedlessDefrag is true if etcd has got its room while the request waited. Unlike other plans, this one would still pause every member.
func isNeedlessDefrag(r api.UpgradeRequest, plan rollout.Plan) bool {
	return r.Defrag && !r.Continue && len(plan.Differing()) == 0
}

// isUrgent is true for a half upgraded node, a step "after" and the end of a withdrawn upgrade. They do not wait for the window.
func isUrgent(plan rollout.Plan) bool {
	return plan.Has(rollout.ActionResume) || len(plan.Owed) > 0 || plan.Withdrawn != ""
}

// runRequested carries out the job of a requested upgrade, unless its window is closed. After an error, it has not begun.
func (rc *reconciler) runRequested(ctx context.Context, l *leading, r *requestedUpgrade, op *rolloutOp, cancel context.CancelFunc) (err error) {
	j, plan := &job{op: op, planned: op.describePlan(), automatic: r.Automatic, cancel: cancel}, op.plan
	if j.automatic {
		if op.reboots, err = rc.rollouts.budgetReboots(op.upgrade, plan); err != nil {
			return err
		}
	}
	if !plan.Opens.IsZero() && !isUrgent(plan) { // after the budget, which the next window would not end
		rc.queue.wait(r, nil, plan.Opens)
		return nil
	}
	j.begun = func() {
		if err := rc.queue.saveRun(r, j.past.ID); err != nil {
			rc.opts.Log.Error("the rollout ID could not be stored, so the rollout would not resume after a restart", "run", j.past.ID, "error", err)
		}
	}
	if err := rc.runner.start(ctx, l, j); err != nil {
		return err
	}
	<-j.ended
	rc.settleRequested(l, r, op.result, j.err)
	if errors.Is(j.err, rollout.ErrWithdrawn) || errors.Is(j.err, rollout.ErrClosed) {
		_ = clock.Sleep(l.ctx, retryInterval) // the next plan follows at once, and may end in the same way
	}
	return nil
}

// blockedPlan is the error of a plan whose findings keep it from beginning.
type blockedPlan struct{ plan rollout.Plan }

func (b blockedPlan) Error() string { return cluster.Explain(b.plan) }

// stillBlocked reports whether an upgrade that was blocked would only wait and stop again. Each such attempt
// would fill the history, and hide the block from the metric meanwhile.
func stillBlocked(plan rollout.Plan) bool {
	return len(plan.Blocked()) > 0 || slices.ContainsFunc(plan.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeCheckFailed })
}

// nextRequest returns the request for an upgrade. If the upgrade has begun, the request continues it.
func (rc *reconciler) nextRequest(r *requestedUpgrade) (api.UpgradeRequest, error) {
	request := r.Request
	if r.Automatic && request.ToKubernetes != "" && request.Manifests == "" { // schema 4 stored it so
		request.Manifests = string(components.ManifestsApply)
	}
	var run rollout.Run
	found, err := rc.opts.Store.UpgradeRun(request.Cluster, &run)
	switch {
	case err != nil:
		return request, err
	case !found || !run.Finished.IsZero():
		return request, nil
	case run.ID != r.Run: // a person has started or stopped it
		kind := kinds.Of(run.Software)
		return request, fmt.Errorf("the %s %s %w: %s", kind.Noun, run.ID, errUnfinished, continueHint(kind, request.Cluster))
	}
	request.Continue, request.To, request.ToKubernetes = true, "", "" // the stored upgrade has its target
	return request, nil
}

// settleRequested decides whether the daemon continues an upgrade that has just ended or was
// interrupted.
func (rc *reconciler) settleRequested(l *leading, r *requestedUpgrade, result rollout.Result, err error) {
	switch {
	case !rc.queue.isRequested(r), l.ctx.Err() != nil: // a person stopped it, or the next leader continues it
		return
	case errors.Is(err, rollout.ErrHook) && (errors.Is(err, rollout.ErrClosed) || errors.Is(err, rollout.ErrWithdrawn)):
		rc.queue.retryLater(r, err)
		return
	case errors.Is(err, rollout.ErrClosed):
		rc.queue.retryUpgrades() // the next plan says when the maintenance window opens
		return
	case mayPass(err) && r.Automatic:
		rc.queue.retryLater(r, cmp.Or(rc.suspender.refuseAutomatic(r.Request), err))
		return
	case mayPass(err) && r.inherited:
		rc.queue.retryLater(r, err)
		return
	}
	// The upgrade is complete, or a person must look at the failure.
	name := r.Request.Cluster
	if r.Automatic {
		rc.announceEnd(r.Request, result, err)
	}
	if err := rc.queue.dropRequested(name); err != nil {
		rc.opts.Log.Error("the end of a rollout could not be stored, so the daemon may start it again", "cluster", name, "error", err)
	}
}

// mayPass reports whether a rollout has stopped for a problem that may end without an operator.
func mayPass(err error) bool {
	return err != nil && !errors.Is(err, rollout.ErrFailed) && !errors.Is(err, rollout.ErrHeld) && !errors.Is(err, rollout.ErrWithdrawn)
}

// announceEnd tells how an upgrade ended that no person watches. The next comparison says what is left.
func (rc *reconciler) announceEnd(r api.UpgradeRequest, result rollout.Result, err error) {
	kind, target := kinds.Of(result.Software), result.Software.At(result.Target)
	if kind.Configures {
		target = "the inventory's machine config"
	}
	switch {
	case slices.ContainsFunc(result.Nodes, func(n rollout.Record) bool { return n.Verdict == rollout.VerdictUndone }):
		rc.events.announce(r.Cluster, result.Run, lifecycle.Failed, "a node rolled back its new machine config, so no further node gets it: commit a fix", err)
	case err == nil && r.Defrag:
		rc.events.announce(r.Cluster, result.Run, lifecycle.Upgraded, "every etcd member is defragmented", nil)
	case errors.Is(err, rollout.ErrFailed) && r.Defrag:
		rc.events.announce(r.Cluster, result.Run, lifecycle.Failed, "the defragmentation has failed: check the node, then run "+advice.Defrag.Of(r.Cluster).Inline(), err)
	case err == nil && r.Nodes == "":
		rc.events.announce(r.Cluster, result.Run, lifecycle.Upgraded, withPending("every node runs "+target, result), nil)
	case err == nil:
		rc.events.announce(r.Cluster, result.Run, lifecycle.Upgraded, "these nodes run "+target+": "+strings.ReplaceAll(r.Nodes, ",", ", "), nil)
	case slices.ContainsFunc(result.Nodes, wasEndedByRevert):
		rc.events.announce(r.Cluster, result.Run, lifecycle.Failed, "a node was not healthy with a change that has been reverted, so the wait for it has ended", err)
	case errors.Is(err, rollout.ErrFailed) && r.Config:
		rc.events.announce(r.Cluster, result.Run, lifecycle.Failed, "a node has failed with its new machine config: commit a fix, which repairs it, or "+continueHint(kind, r.Cluster), err)
	case errors.Is(err, rollout.ErrFailed):
		rc.events.announce(r.Cluster, result.Run, lifecycle.Failed, "the daemon will not resume the "+kind.Noun+": check the node that failed, then "+continueHint(kind, r.Cluster), err)
	case errors.Is(err, rollout.ErrWithdrawn):
		rc.events.announce(r.Cluster, result.Run, lifecycle.Pending, kinds.Fill("the "+kind.Title, "{cluster}", r.Cluster, "{to}", result.Target.String())+" has ended, because the inventory no longer asks for it", nil)
	}
}

// kindOf returns the kind of rollout that a request names.
func kindOf(r api.UpgradeRequest) kinds.Kind {
	name, _ := r.Kind() // a request for two kinds is never stored
	return kinds.Of(name)
}

// continueHint says how to continue an unfinished rollout.
func continueHint(kind kinds.Kind, cluster string) string {
	if kind.OneNode {
		return "continue it by running the same `provision " + kind.Command + "` command again"
	}
	return "continue it with `" + kinds.ResumeCommand(cluster) + "`"
}
