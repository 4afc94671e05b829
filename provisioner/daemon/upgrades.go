package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// PlanUpgrade says what an upgrade would do.
func (d *Daemon) PlanUpgrade(ctx context.Context, r web.UpgradeRequest) (web.UpgradePlanAnswer, error) {
	_, plan, err := d.planUpgrade(ctx, r, false)
	if err != nil {
		return web.UpgradePlanAnswer{}, err
	}
	return upgradeAnswer(plan)
}

func upgradeAnswer(plan upgrade.Plan) (web.UpgradePlanAnswer, error) {
	answer := web.UpgradePlanAnswer{Digest: upgradeDigest(plan)}
	err := convert(plan, &answer.Plan)
	return answer, err
}

// convert copies a value into a type with the same JSON form.
func convert(from, to any) error {
	raw, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, to)
}

// follower is an Upgrade that can ask the newest inventory before each node.
type follower interface {
	Follow(newest func() source.Generation, always bool)
}

// planUpgrade makes an upgrade and its plan. The files of its generation stay until ctx ends.
func (d *Daemon) planUpgrade(ctx context.Context, r web.UpgradeRequest, automatic bool) (Upgrade, upgrade.Plan, error) {
	l, err := d.leader()
	if err != nil {
		return nil, upgrade.Plan{}, err
	}
	u, err := d.opts.Host.Upgrade(ctx, r, d.pinned(ctx), l.controller, d.published)
	if err != nil {
		return nil, upgrade.Plan{}, err
	}
	if f, ok := u.(follower); ok && !d.own { // a command has one generation, so its upgrade reads the folder
		f.Follow(d.newestGeneration, automatic)
	}
	plan, err := u.Plan(ctx)
	return u, plan, err
}

// upgradeDigest is the same for two plans that do the same to the same nodes in the same order. Notes
// and the texts of findings do not count, because they change nothing.
func upgradeDigest(p upgrade.Plan) string {
	sum := sha256.New()
	line := func(values ...any) { _, _ = fmt.Fprintf(sum, "%q\n", values) } // a hash never returns an error
	line(p.Cluster, p.Software, p.Target, p.Stops, p.Continues)
	for _, object := range p.Deletes {
		line(object)
	}
	for _, n := range p.Nodes {
		line(n.Node, n.Host, n.Action, n.Version, n.Stops, n.TargetSchematic, n.SecureBoot, n.Image, n.API, n.Components, n.Position, n.Batch, n.Config, n.Keys)
	}
	for _, f := range p.All() {
		if f.Blocks != upgrade.ScopeNote {
			line(f.Code, f.Blocks, f.Node)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// StartUpgrade executes the plan that a person has seen and confirmed. It makes the plan again. If the
// plan is different now, nothing is started.
func (d *Daemon) StartUpgrade(ctx context.Context, r web.UpgradeRequest) (info web.UpgradeInfo, err error) {
	l, err := d.leader()
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	running, cancel := context.WithCancel(l.ctx) // not from ctx, because the upgrade outlives the request
	defer func() {
		if err != nil {
			cancel()
		}
	}()
	defer context.AfterFunc(ctx, cancel)() // only while this function works
	u, plan, err := d.planUpgrade(running, r, false)
	switch {
	case ctx.Err() != nil:
		return web.UpgradeInfo{}, ctx.Err()
	case err != nil:
		return web.UpgradeInfo{}, err
	case upgradeDigest(plan) != r.Digest:
		return web.UpgradeInfo{}, refuseChangedUpgrade()
	}
	r.Digest = ""
	requested := &requestedUpgrade{Request: r, By: web.Caller(ctx), Confirmed: new(plan.Approval()), working: true}
	j := d.rolloutJob(u, r, plan, requested.By, cancel)
	var errSave error
	j.begun = func() {
		requested.Run = j.past.ID
		errSave = d.saveRequested(requested)
	}
	j.concluded = func() {
		err := errors.Join(j.err, errSave)
		if err != nil {
			d.opts.Log.Error("a rollout ended early", "run", j.past.ID, "cluster", j.past.Cluster, "error", err)
		}
		d.settleRequested(l, requested, j.result, err)
		d.mu.Lock()
		requested.working = false
		d.mu.Unlock()
	}
	if err := d.start(running, l, j); err != nil {
		return web.UpgradeInfo{}, err
	}
	return j.upgradeInfo(), nil
}

func refuseChangedUpgrade() error {
	return &web.Error{Code: web.CodePlanChanged, Message: "the plan has changed since it was confirmed; nothing was touched", Hint: "review the plan again"}
}

// rolloutJob returns the job that carries out a plan.
func (d *Daemon) rolloutJob(u Upgrade, r web.UpgradeRequest, plan upgrade.Plan, by string, cancel context.CancelFunc) *job {
	j := &job{
		lane: rollouts, request: r, changes: stoppedPlan(plan), cancel: cancel, refused: plan.Continues != "" && cluster.Admit(plan, r.Continue) != nil,
		past: store.Past{ID: u.RunID(), Cluster: plan.Cluster, Upgrade: true, Kind: string(plan.Software), Target: plan.Target.String(), By: by},
	}
	for _, n := range plan.Nodes {
		if n.Action == upgrade.ActionUpgrade || n.Action == upgrade.ActionResume {
			j.past.Nodes++
		}
	}
	for _, stop := range plan.Stops {
		j.stops = append(j.stops, stop.String())
	}
	j.work = func(ctx context.Context) (err error) {
		if err = d.suspendForDowngrade(j, plan); err == nil {
			j.result, err = u.Run(ctx, plan)
		}
		return err
	}
	return j
}

// StopUpgrade interrupts an upgrade so that it can be continued, and returns when it has ended. It suspends the cluster
// even if there is none.
func (d *Daemon) StopUpgrade(ctx context.Context, cluster string) error {
	what, _, errRead := d.unfinishedRollout(cluster)
	d.mu.Lock()
	active, requested := d.active(rollouts, cluster), d.requested[cluster] != nil
	d.mu.Unlock()
	what.job = active
	err := errors.Join(errRead, d.dropRequested(cluster), d.suspendFor(ctx, store.SuspendedByStop, cluster, what))
	switch {
	case active != nil:
		return errors.Join(err, active.stop(ctx))
	case err != nil:
		return err
	case requested: // it was waiting
		return nil
	}
	return web.NotFound("no rollout of %s is active", cluster)
}

// AbandonKind implements web.KindAbandoner.
func (d *Daemon) AbandonKind(ctx context.Context, cluster, kind string) (web.UpgradeInfo, error) {
	var run upgrade.Run
	found, err := d.opts.Store.UpgradeRun(cluster, &run)
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	if asked, stored := rollout.Of(kind), rollout.Of(run.Software); found && run.Finished.IsZero() && asked.Stored != stored.Stored {
		return web.UpgradeInfo{}, &web.Error{
			Code: web.CodeBusy, Message: fmt.Sprintf("%s has no unfinished %s, but the unfinished %s %s, which was left unchanged", cluster, asked.Noun, stored.Noun, run.ID),
			Hint: "end it with `provision " + stored.Command + " --cluster " + cluster + " --abandon`",
		}
	}
	return d.AbandonUpgrade(ctx, cluster)
}

// AbandonUpgrade ends an unfinished upgrade that is not active, and suspends the cluster.
func (d *Daemon) AbandonUpgrade(ctx context.Context, cluster string) (web.UpgradeInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	d.mu.Lock()
	active := d.active(rollouts, cluster)
	d.mu.Unlock()
	if active != nil {
		return web.UpgradeInfo{}, web.BusyWith(active.busy())
	}
	u, err := d.opts.Host.Upgrade(ctx, web.UpgradeRequest{Cluster: cluster}, d.pinned(ctx), l.controller, d.published)
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	what, found, err := d.unfinishedRollout(cluster)
	if err == nil && found {
		err = errors.Join(d.suspendFor(ctx, store.SuspendedByAbandon, cluster, what), d.dropRequested(cluster))
	}
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	result, err := u.Abandon(ctx)
	if errors.Is(err, upgrade.ErrNothingToContinue) {
		return web.UpgradeInfo{}, web.NotFound("%v", err)
	} else if err != nil {
		return web.UpgradeInfo{}, err
	}
	return d.abandoned(ctx, result)
}
