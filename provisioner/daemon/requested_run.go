package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/internal/util/fault"
	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/upgrade/components"
	"github.com/talos-provision/provision/provisioner/web"
)

const (
	waitsForWindow  = "the next maintenance window"
	waitsForProblem = "this problem to be resolved: "
	maxUpgradePause = 15 * time.Minute
)

// retryUpgrades ends the pause of every waiting upgrade, because the reason for it may be gone.
func (d *Daemon) retryUpgrades() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.requested {
		r.backoff = backoff{}
	}
}

// continueUpgrade plans a requested upgrade, and executes it if nothing prevents this. After an error, the
// upgrade has not begun.
func (d *Daemon) continueUpgrade(l *leading, r *requestedUpgrade) error {
	request, err := d.nextRequestOrRepair(l.ctx, r)
	if _, g := d.current(); err == nil && !request.Continue && len(nodesIn(g, request.Cluster)) == 0 {
		d.announce(request.Cluster, "", lifecycle.Pending, "the waiting "+kindOf(r.Request).Noun+" was dropped, because the inventory no longer has the cluster", nil)
		return d.dropRequested(request.Cluster)
	}
	if err == nil && r.Automatic {
		err = d.refuseSuspended(request.Cluster)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	op, err := d.planRequested(ctx, request, r)
	if err != nil {
		return err
	}
	plan := op.plan
	if r.Confirmed != nil && !request.Continue {
		if refusal := approval.AuthorizePlan(*r.Confirmed, plan.Approval()); refusal != nil { // I18
			d.announce(request.Cluster, r.Run, lifecycle.Held, "the waiting "+kindOf(r.Request).Noun+" was dropped, because "+refusal.Text+": request it again", nil)
			return d.dropRequested(request.Cluster)
		}
	}
	switch {
	case !r.Automatic:
	case request.Downgrade && !d.isRevert(d.newestGeneration(), plan): // the target has changed since the comparison
		return d.dropNeedless(request)
	case cluster.Admit(plan, request.Continue) != nil, !isUrgent(plan) && d.blockedUpgrades()[request.Cluster] != "" && stillBlocked(plan):
		return blockedPlan{plan}
	case isNeedlessDefrag(request, plan):
		return d.dropNeedless(request)
	}
	return d.runRequested(ctx, l, r, op, cancel)
}

// nextRequestOrRepair lets an automatic repair of a node pass the unfinished rollout that has broken it.
func (d *Daemon) nextRequestOrRepair(ctx context.Context, r *requestedUpgrade) (web.UpgradeRequest, error) {
	request, err := d.nextRequest(r)
	if r.Automatic && errors.Is(err, errUnfinished) {
		if _, repairs := d.repairPlan(ctx, request); repairs {
			return request, nil
		}
	}
	return request, err
}

// planRequested plans the next rollout of a request.
func (d *Daemon) planRequested(ctx context.Context, request web.UpgradeRequest, r *requestedUpgrade) (*rolloutOp, error) {
	if r.Automatic && !request.Continue { // a node may have recovered since the comparison, and must not stay out of service
		if err := d.endWithdrawn(ctx, d.pinned(ctx), request.Cluster); err != nil {
			return nil, err
		}
	}
	return d.planRollout(ctx, request, r.By, r.Automatic)
}

// isNeedlessDefrag is true if etcd has got its room while the request waited. Unlike other plans, this one would still pause every member.
func isNeedlessDefrag(r web.UpgradeRequest, plan upgrade.Plan) bool {
	return r.Defrag && !r.Continue && len(plan.Differing()) == 0
}

// isUrgent is true for a half upgraded node, a step "after" and the end of a withdrawn upgrade. They do not wait for the window.
func isUrgent(plan upgrade.Plan) bool {
	return plan.Has(upgrade.ActionResume) || len(plan.Owed) > 0 || plan.Withdrawn != ""
}

// runRequested carries out the job of a requested upgrade, unless its window is closed. After an error, it has not begun.
func (d *Daemon) runRequested(ctx context.Context, l *leading, r *requestedUpgrade, op *rolloutOp, cancel context.CancelFunc) (err error) {
	j, plan := &job{op: op, planned: op.describePlan(), automatic: r.Automatic, cancel: cancel}, op.plan
	if j.automatic {
		if op.reboots, err = d.budgetReboots(op.upgrade, plan); err != nil {
			return err
		}
	}
	if !plan.Opens.IsZero() && !isUrgent(plan) { // after the budget, which the next window would not end
		d.wait(r, nil, plan.Opens)
		return nil
	}
	j.begun = func() {
		if err := d.saveRun(r, j.past.ID); err != nil {
			d.opts.Log.Error("the rollout ID could not be stored, so the rollout would not resume after a restart", "run", j.past.ID, "error", err)
		}
	}
	if err := d.start(ctx, l, j); err != nil {
		return err
	}
	<-j.ended
	d.settleRequested(l, r, op.result, j.err)
	if errors.Is(j.err, upgrade.ErrWithdrawn) || errors.Is(j.err, upgrade.ErrClosed) {
		_ = clock.Sleep(l.ctx, retryInterval) // the next plan follows at once, and may end in the same way
	}
	return nil
}

// blockedPlan is the error of a plan whose findings keep it from beginning.
type blockedPlan struct{ plan upgrade.Plan }

func (b blockedPlan) Error() string { return cluster.Explain(b.plan) }

// stillBlocked reports whether an upgrade that was blocked would only wait and stop again. Each such attempt
// would fill the history, and hide the block from the metric meanwhile.
func stillBlocked(plan upgrade.Plan) bool {
	return len(plan.Blocked()) > 0 || slices.ContainsFunc(plan.Findings, func(f upgrade.Finding) bool { return f.Code == upgrade.CodeCheckFailed })
}

// nextRequest returns the request for an upgrade. If the upgrade has begun, the request continues it.
func (d *Daemon) nextRequest(r *requestedUpgrade) (web.UpgradeRequest, error) {
	request := r.Request
	if r.Automatic && request.ToKubernetes != "" && request.Manifests == "" { // schema 4 stored it so
		request.Manifests = string(components.ManifestsApply)
	}
	var run upgrade.Run
	found, err := d.opts.Store.UpgradeRun(request.Cluster, &run)
	switch {
	case err != nil:
		return request, err
	case !found || !run.Finished.IsZero():
		return request, nil
	case run.ID != r.Run: // a person has started or stopped it
		kind := rollout.Of(run.Software)
		return request, fmt.Errorf("the %s %s %w: %s", kind.Noun, run.ID, errUnfinished, continueHint(kind, request.Cluster))
	}
	request.Continue, request.To, request.ToKubernetes = true, "", "" // the stored upgrade has its target
	return request, nil
}

// settleRequested decides whether the daemon continues an upgrade that has just ended or was
// interrupted.
func (d *Daemon) settleRequested(l *leading, r *requestedUpgrade, result upgrade.Result, err error) {
	switch {
	case !d.isRequested(r), l.ctx.Err() != nil: // a person stopped it, or the next leader continues it
		return
	case errors.Is(err, upgrade.ErrHook) && (errors.Is(err, upgrade.ErrClosed) || errors.Is(err, upgrade.ErrWithdrawn)):
		d.retryLater(r, err)
		return
	case errors.Is(err, upgrade.ErrClosed):
		d.retryUpgrades() // the next plan says when the maintenance window opens
		return
	case err != nil && r.Automatic && !errors.Is(err, upgrade.ErrFailed) && !errors.Is(err, upgrade.ErrHeld) && !errors.Is(err, upgrade.ErrWithdrawn):
		d.retryLater(r, cmp.Or(d.refuseSuspended(r.Request.Cluster), err))
		return
	}
	// The upgrade is complete, or a person must look at the failure.
	name := r.Request.Cluster
	if r.Automatic {
		d.announceEnd(r.Request, result, err)
	}
	if err := d.dropRequested(name); err != nil {
		d.opts.Log.Error("the end of a rollout could not be stored, so the daemon may start it again", "cluster", name, "error", err)
	}
}

// announceEnd tells how an upgrade ended that no person watches. The next comparison says what is left.
func (d *Daemon) announceEnd(r web.UpgradeRequest, result upgrade.Result, err error) {
	kind, target := rollout.Of(result.Software), result.Software.At(result.Target)
	if kind.Configures {
		target = "the inventory's machine config"
	}
	switch {
	case slices.ContainsFunc(result.Nodes, func(n upgrade.Record) bool { return n.Verdict == upgrade.VerdictUndone }):
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "a node rolled back its new machine config, so no further node gets it: commit a fix", err)
	case err == nil && r.Defrag:
		d.announce(r.Cluster, result.Run, lifecycle.Upgraded, "every etcd member is defragmented", nil)
	case errors.Is(err, upgrade.ErrFailed) && r.Defrag:
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "the defragmentation has failed: check the node, then run `provision cluster defrag "+r.Cluster+"`", err)
	case err == nil && r.Nodes == "":
		d.announce(r.Cluster, result.Run, lifecycle.Upgraded, withPending("every node runs "+target, result), nil)
	case err == nil:
		d.announce(r.Cluster, result.Run, lifecycle.Upgraded, "these nodes run "+target+": "+strings.ReplaceAll(r.Nodes, ",", ", "), nil)
	case slices.ContainsFunc(result.Nodes, wasEndedByRevert):
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "a node was not healthy with a change that has been reverted, so the wait for it has ended", err)
	case errors.Is(err, upgrade.ErrFailed) && r.Config:
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "a node has failed with its new machine config: commit a fix, which repairs it, or "+continueHint(kind, r.Cluster), err)
	case errors.Is(err, upgrade.ErrFailed):
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "the daemon will not resume the "+kind.Noun+": check the node that failed, then "+continueHint(kind, r.Cluster), err)
	case errors.Is(err, upgrade.ErrWithdrawn):
		d.announce(r.Cluster, result.Run, lifecycle.Pending, rollout.Fill("the "+kind.Title, "{cluster}", r.Cluster, "{to}", result.Target.String())+" has ended, because the inventory no longer asks for it", nil)
	}
}

// retryLater lets an upgrade wait after an error. Each pause is longer than the previous one.
func (d *Daemon) retryLater(r *requestedUpgrade, err error) {
	d.mu.Lock()
	r.backoff = r.backoff.next(10*retryInterval, maxUpgradePause)
	until := r.backoff.until
	d.mu.Unlock()
	d.wait(r, err, until)
}

// listObstacles returns the findings of a blocked plan, or that of the hold that has stopped a node's turn.
func listObstacles(problem error) []web.Obstacle {
	var stop interface{ Finding() upgrade.Finding }
	if errors.As(problem, &stop) {
		f := stop.Finding()
		return []web.Obstacle{{Code: string(f.Code), Nodes: []string{f.Node}, Text: f.Node + ": " + f.Text, Hint: f.Hint}}
	}
	blocked, _ := errors.AsType[blockedPlan](problem)
	return cluster.Summary(blocked.plan).Findings
}

// wait lets an upgrade wait for the end of a problem, or else for its window, and announces a new reason.
func (d *Daemon) wait(r *requestedUpgrade, problem error, until time.Time) {
	state, why := lifecycle.Pending, waitsForWindow
	if problem != nil {
		state, why = lifecycle.Held, waitsForProblem+problem.Error()
	}
	d.mu.Lock()
	r.problem, r.obstacles = fault.Text(problem), listObstacles(problem)
	isNew := r.waits != why
	r.waits, r.backoff.until = why, until
	d.mu.Unlock()
	if isNew {
		d.announce(r.Request.Cluster, r.Run, state, "until "+until.UTC().Format("2006-01-02 15:04 MST")+" the "+kindOf(r.Request).Noun+" is waiting for "+why, nil)
	}
}

// kindOf returns the kind of rollout that a request names.
func kindOf(r web.UpgradeRequest) rollout.Kind {
	name, _ := r.Kind() // a request for two kinds is never stored
	return rollout.Of(name)
}

// continueHint says how to continue an unfinished rollout.
func continueHint(kind rollout.Kind, cluster string) string {
	if kind.OneNode {
		return "continue it by running the same `provision " + kind.Command + "` command again"
	}
	return "continue it with `" + rollout.ResumeCommand(cluster) + "`"
}
