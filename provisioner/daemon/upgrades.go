package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// PlanUpgrade says what an upgrade would do.
func (d *Daemon) PlanUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradePlanAnswer, error) {
	_, answer, err := d.rollouts.previewRollout(ctx, r, api.Caller(ctx))
	return answer, err
}

func (ro *rolloutRunner) previewRollout(ctx context.Context, r api.UpgradeRequest, by string) (op *rolloutOp, answer api.UpgradePlanAnswer, err error) {
	if op, err = ro.newRollout(ctx, r, by, false); err != nil {
		return nil, answer, err
	}
	busy, err := ro.runner.preview(ctx, r.Cluster, op)
	if err != nil {
		return nil, answer, err
	}
	plan := op.plan
	plan.Findings = withBusy(plan.Findings, busy)
	answer.Digest, answer.Approved = upgradeDigest(plan), ro.wasApproved(plan)
	err = convert(plan, &answer.Plan)
	return op, answer, err
}

// SummarizeUpgrade is PlanUpgrade for the dashboard. A plan that cannot be started is an error.
func (d *Daemon) SummarizeUpgrade(ctx context.Context, r api.UpgradeRequest) (summary api.Rollout, digest string, err error) {
	op, answer, err := d.rollouts.previewRollout(ctx, r, api.Caller(ctx))
	if err != nil {
		return summary, "", err
	}
	if err := cluster.Admit(op.plan, r.Continue); err != nil {
		return summary, "", api.Invalid(err, advice.Resume.Of(r.Cluster).With("--dry-run").Inline()+" shows the plan")
	}
	plan := op.plan
	plan.Nodes = slices.SortedStableFunc(slices.Values(plan.Nodes), func(a, b rollout.PlanNode) int { return a.Position - b.Position })
	summary = cluster.Summary(plan)
	summary.Notes = append(summary.Notes, "It keeps the selection and the accepted risks of `"+api.RolloutCommand(kinds.Of(plan.Software), r)+"`")
	return summary, answer.Digest, nil
}

// withBusy puts another job first among the findings of a plan. busy may be nil.
func withBusy(findings []finding.Finding, busy *api.Error) []finding.Finding {
	if busy == nil {
		return findings
	}
	// A rollout that is running needs no `resume`.
	findings = slices.DeleteFunc(slices.Clone(findings), func(f finding.Finding) bool { return f.Code == finding.CodeUnfinished })
	f := finding.Find(finding.CodeBusy, "", "%s", busy.Message)
	f.Hint = busy.Hint
	return append([]finding.Finding{f}, findings...)
}

// convert copies a value into a type with the same JSON form.
func convert(from, to any) error {
	raw, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, to)
}

// StartUpgrade executes the plan that a person has seen and confirmed. It makes the plan again. If the
// plan is different now, nothing is started.
func (d *Daemon) StartUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error) {
	j, err := d.runner.submit(ctx, r.Digest, func(running context.Context, l *leading) (*job, error) {
		op, err := d.rollouts.newRollout(running, r, api.Caller(ctx), false)
		if err != nil {
			return nil, err
		}
		return d.reconciler.newRequestedJob(l, op), nil
	})
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	return j.upgradeInfo(), nil
}

// newRequestedJob returns a job that stores its request, so that it continues after a restart and in the next window.
func (rc *reconciler) newRequestedJob(l *leading, op *rolloutOp) *job {
	j, requested := &job{op: op}, &requestedUpgrade{Request: op.request, By: op.by, working: true}
	var errSave error
	j.begun = func() {
		requested.Run, requested.Confirmed = j.past.ID, new(op.plan.Approval())
		errSave = rc.queue.saveRequested(requested)
	}
	j.concluded = func() {
		err := errors.Join(j.err, errSave)
		if err != nil {
			rc.opts.Log.Error("a rollout ended early", "run", j.past.ID, "cluster", j.past.Cluster, "error", err)
		}
		rc.settleRequested(l, requested, op.result, err)
		rc.queue.endWork(requested)
	}
	return j
}

// StopUpgrade interrupts an upgrade so that it can be continued, and returns when it has ended. It suspends the cluster
// even if there is none.
func (d *Daemon) StopUpgrade(ctx context.Context, cluster string) error {
	waiting := d.queue.findRequest(cluster) != nil
	j, active := activeJobOf[*rolloutOp](d.jobs, cluster)
	if active {
		return d.runner.stop(ctx, j.job)
	}
	what, _, err := d.rollouts.unfinishedRollout(cluster)
	if err := errors.Join(err, d.open.overtakeJobs(cluster), d.queue.dropRequested(cluster), d.suspender.suspendFor(ctx, store.SuspendedByStop, cluster, what)); err != nil || waiting {
		return err
	}
	return api.NotFound("no rollout of %s is active", cluster)
}

// AbandonKind implements api.Controller.
func (d *Daemon) AbandonKind(ctx context.Context, cluster, kind string) (api.UpgradeInfo, error) {
	var run rollout.Run
	found, err := d.opts.Store.UpgradeRun(cluster, &run)
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	if asked, stored := kinds.Of(kind), kinds.Of(run.Software); found && run.Finished.IsZero() && asked.Stored != stored.Stored {
		return api.UpgradeInfo{}, &api.Error{
			Code: api.CodeBusy, Message: fmt.Sprintf("%s has no unfinished %s, but the unfinished %s %s, which was left unchanged", cluster, asked.Noun, stored.Noun, run.ID),
			Hint: "end it with `" + kinds.GiveUpCommand(cluster, run.ID) + "`",
		}
	}
	return d.AbandonUpgrade(ctx, cluster)
}

// AbandonUpgrade ends an unfinished upgrade that is not active, and suspends the cluster.
func (d *Daemon) AbandonUpgrade(ctx context.Context, cluster string) (api.UpgradeInfo, error) {
	l, err := d.leadership.leader()
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	j, active := activeJobOf[*rolloutOp](d.jobs, cluster)
	if active {
		return api.UpgradeInfo{}, j.busy()
	}
	u, err := d.rollouts.newUpgrade(ctx, l, api.UpgradeRequest{Cluster: cluster}, d.inventory.pinned(ctx))
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	what, found, err := d.rollouts.unfinishedRollout(cluster)
	if err == nil && found {
		err = errors.Join(d.suspender.suspendForAbandon(ctx, cluster, what), d.queue.dropRequested(cluster))
	}
	if err != nil {
		return api.UpgradeInfo{}, err
	}
	result, err := u.Abandon(ctx)
	if errors.Is(err, rollout.ErrNothingToContinue) {
		if unbegun, err := d.closeUnbegun(ctx, cluster, record.OpenJob.IsRollout); unbegun.Run != "" || err != nil {
			return api.UpgradeInfo{ID: unbegun.Run, Cluster: cluster, Software: kinds.Of(unbegun.Kind).Stored}, err
		}
		return api.UpgradeInfo{}, api.NotFound("%v", err)
	} else if err != nil {
		return api.UpgradeInfo{}, err
	}
	if err := d.rollouts.closeRollout(cluster, result.Run); err != nil {
		return api.UpgradeInfo{}, err
	}
	return d.abandoned(ctx, result)
}
