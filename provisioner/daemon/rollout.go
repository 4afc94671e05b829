package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rolloutRunner plans and describes rollouts, and cleans up after them.
type rolloutRunner struct {
	*environment
	open        *openJobs
	settings    *liveSettings
	inventory   *inventorySync
	leadership  *siteLeadership
	jobs        *jobTable
	comparisons *comparisonCache
	events      *eventLog
	queue       *rolloutQueue
	suspender   *suspender
	runner      *jobRunner
	// cleaning keeps `provision resume` and the daemon from cleaning up after a rollout at the same time.
	cleaning chan struct{}
}

// rolloutOp is the operation of an upgrade, a config change or a reboot.
type rolloutOp struct {
	rollouts *rolloutRunner
	by       string
	upgrade  Upgrade
	request  api.UpgradeRequest
	// generation is the inventory that it is planned with.
	generation source.Generation
	// earlier is the request that had begun or continued its run before, or nil.
	earlier *record.StartedRollout
	// retriesPull means that the last attempt has not found one of its images.
	retriesPull bool
	// reloads is the count of the daemon at that time.
	reloads   int
	automatic bool
	// plan is valid if isPlanned. It is made once, because upgrade remembers what it has observed for it.
	plan      rollout.Plan
	isPlanned bool
	reboots   rebootCount    // zero unless it is automatic
	result    rollout.Result // valid when the job has ended
	stored    storedRollout  // as it was when the job was planned, and then when it ended
}

// newRollout plans nothing yet. The files of its generation stay until ctx ends.
func (ro *rolloutRunner) newRollout(ctx context.Context, r api.UpgradeRequest, by string, automatic bool) (*rolloutOp, error) {
	l, err := ro.leadership.leader()
	if err != nil {
		return nil, err
	}
	g := ro.inventory.pinned(ctx)
	u, err := ro.newUpgrade(ctx, l, r, g)
	if err != nil {
		return nil, err
	}
	if !ro.own { // a command has one generation, so its upgrade reads the folder
		u.Follow(ro.inventory.newestGeneration, automatic)
	}
	r.Digest = ""
	return &rolloutOp{rollouts: ro, by: by, upgrade: u, request: r, generation: g, reloads: ro.inventory.countReloads(), automatic: automatic}, nil
}

// newUpgrade asks the host for an upgrade.
func (ro *rolloutRunner) newUpgrade(ctx context.Context, l *leading, r api.UpgradeRequest, g source.Generation) (Upgrade, error) {
	return ro.host.Upgrade(ctx, r, g, l.controller, ro.events.published)
}

// Plan implements operation.
func (o *rolloutOp) Plan(ctx context.Context) (p planned, err error) {
	if !o.isPlanned {
		if o.plan, err = o.upgrade.Plan(ctx); err != nil {
			return p, err
		}
		if o.stored, err = readRollout(o.rollouts.opts.Store, o.plan.Cluster, o.plan.Continues); err != nil {
			return p, err
		}
		o.isPlanned = true
	}
	return o.describePlan(), nil
}

func (o *rolloutOp) describePlan() planned {
	plan := o.plan
	p := planned{
		past:   store.Past{ID: o.upgrade.RunID(), Cluster: plan.Cluster, Upgrade: true, Kind: string(plan.Software), Target: plan.Target.String(), By: o.by},
		digest: upgradeDigest(plan), changes: stoppedPlan(plan), refused: plan.Continues != "" && cluster.Admit(plan, o.request.Continue) != nil,
	}
	if plan.Rotation != nil {
		p.past.Target = "rotation " + rotation.Pass(plan.Rotation.Pass).Describe()
	}
	for _, n := range plan.Nodes {
		if n.Action == rollout.ActionUpgrade || n.Action == rollout.ActionResume {
			p.touches = append(p.touches, n.Node)
		}
	}
	p.past.Nodes = o.stored.orPlanned(plan).progress(false).Nodes
	return p
}

// Run implements operation.
func (o *rolloutOp) Run(ctx context.Context) error {
	err := errors.Join(o.giveUpReplaced(ctx), o.suspendForDowngrade(), o.noteStart())
	if err == nil {
		o.result, err = o.upgrade.Run(ctx, o.plan)
	}
	before := o.stored
	if stored, errRead := readRollout(o.rollouts.opts.Store, o.plan.Cluster, o.upgrade.RunID()); errRead != nil {
		o.rollouts.opts.Log.Warn("the history may miscount the nodes of a rollout", "cluster", o.plan.Cluster, "error", errRead)
	} else {
		o.stored = stored
	}
	if o.request.Continue && errors.Is(err, rollout.ErrParked) && reflect.DeepEqual(before.records, o.stored.records) {
		o.updateRecord(o.forgetRefusedFlags)
	}
	if lacksImage := errors.Is(err, talos.ErrImageNotFound); lacksImage || o.retriesPull {
		o.updateRecord(func(c *record.Cluster) { o.noteMissingImage(c, lacksImage) })
	}
	if errors.Is(err, rollout.ErrFailed) && !o.isCorrected() {
		o.noteFailedConfigs()
		o.rollouts.suspender.suspendForFailure(o.describePlan(), o.result.Nodes)
	}
	return err
}

// noteMissingImage keeps the diagnosis from advising a continuation that would fail in the same way.
func (o *rolloutOp) noteMissingImage(c *record.Cluster, isMissing bool) {
	if started := c.FindStarted(o.upgrade.RunID()); started != nil {
		started.LacksImage = isMissing
		started.FailedGeneration = o.generation.ID
	}
}

// updateRecord changes the record of the cluster after the rollout. That has its own result, so a failure is only logged.
func (o *rolloutOp) updateRecord(change func(*record.Cluster)) {
	g := o.rollouts.inventory.newestGeneration()
	defer g.Pin()()
	if len(nodesIn(g, o.plan.Cluster)) == 0 {
		return
	}
	if _, err := o.rollouts.registry(g).Update(o.plan.Cluster, change); err != nil {
		o.rollouts.opts.Log.Warn("the end of a rollout is not fully stored", "cluster", o.plan.Cluster, "error", err)
	}
}

// recordStop implements resumable.
func (o *rolloutOp) recordStop() error { return o.rollouts.queue.dropRequested(o.plan.Cluster) }

// summarize implements resumable. A rollout that is continued becomes a job with the same ID.
func (o *rolloutOp) summarize(past *store.Past, _ bool) bool {
	o.stored.orPlanned(o.plan).summarize(past)
	return true
}

// describeOrder implements listedOp.
func (o *rolloutOp) describeOrder() (record.OpenJob, bool, error) {
	kind := kinds.Of(o.plan.Software)
	request := o.request
	// These were only allowed for this moment.
	request.OutsideWindow = false
	request.AcceptDegradedStorage = false
	text, err := json.Marshal(request)
	return record.OpenJob{Kind: kind.Name, Request: text, Command: api.RolloutCommand(kind, request)}, !o.automatic, err
}

// settleOrders implements listedOp. A rollout that has been refused before its first node leaves nothing to continue.
func (o *rolloutOp) settleOrders(c *record.Cluster, end ending) {
	id := o.upgrade.RunID()
	if end.rollout.ID == id || end.interrupted || errors.Is(end.err, rollout.ErrClosed) {
		return
	}
	c.CloseJobs(func(j record.OpenJob) bool { return j.Run == id && j.IsRollout() })
}

// planRollout makes and plans a rollout that the daemon continues or begins by itself.
func (ro *rolloutRunner) planRollout(ctx context.Context, r api.UpgradeRequest, by string, automatic bool) (*rolloutOp, error) {
	op, err := ro.newRollout(ctx, r, by, automatic)
	if err == nil {
		_, err = op.Plan(ctx)
	}
	return op, err
}

// upgradeDigest is the same for two plans that do the same to the same nodes in the same order. Notes
// and the texts of findings do not count, because they change nothing.
func upgradeDigest(p rollout.Plan) string {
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
		if f.Blocks != finding.ScopeNote {
			line(f.Code, f.Blocks, f.Node)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}
