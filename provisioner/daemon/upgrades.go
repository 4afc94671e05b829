package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// upgradeJob is a rolling upgrade of this process.
type upgradeJob struct {
	job
	run     func(context.Context) (upgrade.Result, error)
	request web.UpgradeRequest
	stops   []string   // the versions on the way, with the target as the last one
	past    store.Past // for the history

	// The following fields are valid when ended is closed.
	outcome string
	err     error
	result  upgrade.Result
}

// PlanUpgrade says what an upgrade would do.
func (d *Daemon) PlanUpgrade(ctx context.Context, r web.UpgradeRequest) (web.UpgradePlanAnswer, error) {
	_, plan, err := d.planUpgrade(ctx, r)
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

func (d *Daemon) planUpgrade(ctx context.Context, r web.UpgradeRequest) (Upgrade, upgrade.Plan, error) {
	return d.planFollowing(ctx, r, false)
}

// follower is an Upgrade that can ask the newest inventory before each node.
type follower interface {
	Follow(newest func() source.Generation, always bool)
}

// planFollowing makes an upgrade and its plan. The files of its generation stay until ctx ends.
func (d *Daemon) planFollowing(ctx context.Context, r web.UpgradeRequest, automatic bool) (Upgrade, upgrade.Plan, error) {
	l, err := d.leader()
	if err != nil {
		return nil, upgrade.Plan{}, err
	}
	u, err := d.opts.Host.Upgrade(ctx, r, d.pinned(ctx), l.controller, d.published)
	if err != nil {
		return nil, upgrade.Plan{}, err
	}
	if f, ok := u.(follower); ok && !d.own { // a command has one generation, so its upgrade reads the folder
		f.Follow(func() source.Generation {
			_, g := d.current()
			return g
		}, automatic)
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
	u, plan, err := d.planUpgrade(running, r)
	switch {
	case ctx.Err() != nil:
		return web.UpgradeInfo{}, ctx.Err()
	case err != nil:
		return web.UpgradeInfo{}, err
	case upgradeDigest(plan) != r.Digest:
		return web.UpgradeInfo{}, refuseChangedUpgrade()
	}
	r.Digest = ""
	requested := &requestedUpgrade{Request: r, By: web.Caller(ctx), working: true}
	j := d.newUpgradeJob(u, r, plan, requested.By, cancel)
	var errSave error
	err = d.startUpgrade(running, l, j, func() {
		requested.Run = j.id
		errSave = d.saveRequested(requested, nil)
	}, func() {
		err := errors.Join(j.err, errSave)
		if err != nil {
			d.opts.Log.Error("an upgrade ended early", "run", j.id, "cluster", j.cluster, "error", err)
		}
		d.settleRequested(l, requested, j.result, err)
		d.mu.Lock()
		requested.working = false
		d.mu.Unlock()
	})
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	return j.begun(plan), nil
}

func refuseChangedUpgrade() error {
	return &web.Error{Code: web.CodePlanChanged, Message: "the plan is not the confirmed one any more, and nothing was touched", Hint: "look at the plan again"}
}

func (d *Daemon) newUpgradeJob(u Upgrade, r web.UpgradeRequest, plan upgrade.Plan, by string, cancel context.CancelFunc) *upgradeJob {
	j := &upgradeJob{
		job: job{id: u.RunID(), cluster: plan.Cluster, by: by, cancel: cancel}, request: r,
		run: func(ctx context.Context) (upgrade.Result, error) { return u.Run(ctx, plan) },
	}
	j.past = newPast(j.job, plan, d.opts.Site)
	for _, stop := range plan.Stops {
		j.stops = append(j.stops, stop.String())
	}
	return j
}

// activeUpgrade returns the upgrade of a cluster that this process works on, or nil. The caller holds
// d.mu.
func (d *Daemon) activeUpgrade(cluster string) *upgradeJob {
	if j := d.upgrades[cluster]; j != nil && j.active() {
		return j
	}
	return nil
}

// startUpgrade starts an upgrade. It calls begun before a node is touched, and ended when the job has its result.
func (d *Daemon) startUpgrade(ctx context.Context, l *leading, j *upgradeJob, begun, ended func()) error {
	var result upgrade.Result
	return d.start(l, &j.job, lifetime{
		occupy: func() *job { return occupy(d.upgrades, j) },
		record: func() {
			begun()
			d.keepPast(j.past)
		},
		work: func() (err error) {
			result, err = j.run(ctx)
			return err
		},
		conclude: func(err error) {
			d.keepPast(endedUpgrade(j.past, result, err))
			if err == nil && result.Software != upgrade.SoftwareReboot { // whoever declined an upgrade has carried one out since
				err = d.opts.Store.SetMarks(map[string]string{declinedMark(j.cluster, result.Software == upgrade.SoftwareConfig): ""})
			}
			j.outcome, j.err, j.result = outcomeOf(ctx, err), err, result
			close(j.ended)
			ended()
		},
	})
}

// StopUpgrade interrupts an upgrade so that it can be continued, and returns when it has ended.
func (d *Daemon) StopUpgrade(ctx context.Context, cluster string) error {
	d.mu.Lock()
	active, requested := d.activeUpgrade(cluster), d.requested[cluster] != nil
	d.mu.Unlock()
	if active != nil || requested {
		if err := errors.Join(d.decline(cluster), d.dropRequested(cluster)); err != nil {
			return err
		}
	}
	switch {
	case active != nil:
		return active.stop(ctx)
	case requested: // it was waiting
		return nil
	}
	return web.NotFound("no upgrade of %s is active", cluster)
}

// AbandonUpgrade ends an unfinished upgrade that is not active.
func (d *Daemon) AbandonUpgrade(ctx context.Context, cluster string) (web.UpgradeInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	d.mu.Lock()
	active := d.activeUpgrade(cluster)
	d.mu.Unlock()
	if active != nil {
		return web.UpgradeInfo{}, web.BusyWith(active.busy())
	}
	u, err := d.opts.Host.Upgrade(ctx, web.UpgradeRequest{Cluster: cluster}, d.pinned(ctx), l.controller, d.published)
	if err != nil {
		return web.UpgradeInfo{}, err
	}
	if err := errors.Join(d.decline(cluster), d.dropRequested(cluster)); err != nil {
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
