package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// installer plans and starts installations: those that people order, those that a commit calls for, and interrupted ones.
type installer struct {
	*environment
	open       *openJobs
	settings   *liveSettings
	inventory  *inventorySync
	leadership *siteLeadership
	jobs       *jobTable
	plans      *planCache
	events     *eventLog
	suspender  *suspender
	runner     *jobRunner
	// onlyPlans means that it belongs to a command that starts nothing.
	onlyPlans bool
	backoffs  backoffs
	// departuresSeen is the inventory that the failed nodes were last compared with. The end of a run clears it.
	departuresSeen atomic.Pointer[inventory.Tree]
}

// installOp is the operation of an installation.
type installOp struct {
	installer *installer
	l         *leading
	by        string
	// request is nil unless an operator has made one.
	request *api.RunRequest
	// makePlan returns the plan. It is called once.
	makePlan func(context.Context) (install.Plan, error)
	// marks are for nodes that autoInstall installs. They are stored before any machine is touched.
	marks map[string]string

	plan  install.Plan
	goals map[string]api.Goal // by the names of the nodes
	// enlisted is closed by the first event of the run. From then on the boot services know its nodes.
	enlisted     chan struct{}
	enlistedOnce sync.Once
	stopped      atomic.Bool     // by a person
	summary      install.Summary // valid when the job has ended
	// members are the nodes that the run has given up, although they run an installation of their cluster.
	members []string
}

// idleActions leave a node as it is.
var idleActions = []api.Action{api.ActionSkip, api.ActionDone, api.ActionHold, api.ActionFail}

// Plan implements operation.
func (o *installOp) Plan(ctx context.Context) (p planned, err error) {
	if o.plan, err = o.makePlan(ctx); err != nil {
		return p, err
	}
	o.goals, o.enlisted = map[string]api.Goal{}, make(chan struct{})
	p = planned{past: store.Past{ID: o.plan.RunID(), Cluster: o.plan.Cluster, By: o.by}, digest: o.plan.Digest()}
	for _, n := range o.plan.Nodes {
		o.goals[n.Node] = n.Until
		if n.Action != api.ActionSkip {
			p.nodes = append(p.nodes, n.Node)
			p.past.Nodes, p.past.Target = len(p.nodes), string(n.Until) // without a requested goal, any node's will do
		}
		if isTouched(n) {
			p.touches = append(p.touches, n.Node)
		}
	}
	p.passive = p.touches == nil && !slices.ContainsFunc(o.plan.Bootstrap, func(s api.PlanStep) bool { return s.Action == api.StepRun })
	p.claimsNothing, p.changed = len(p.nodes) == 0, api.PlanChanged(api.PlanAnswer{Digest: p.digest, Plan: o.plan.Show()})
	return p, nil
}

// Run implements operation.
func (o *installOp) Run(ctx context.Context) error {
	err := surviving(func() error { return o.execute(ctx) })
	o.settle(err, err != nil && ctx.Err() == nil)
	return err
}

func (o *installOp) execute(ctx context.Context) (err error) {
	o.installer.events.pace.Forget(o.plan.Cluster) // an interruption is no part of the time that a machine needs
	if err := o.installer.host.Prepare(ctx, o.plan); err != nil {
		return err
	}
	if err := o.installer.opts.Store.SetMarks(o.marks); err != nil {
		return err
	}
	o.summary, err = o.l.controller.Run(ctx, o.plan)
	if err == nil {
		o.members = o.findMembers(ctx)
	}
	return err
}

// settle decides whether and when the run is continued. failed is false if it was only interrupted.
func (o *installOp) settle(err error, failed bool) {
	log := o.installer.opts.Log.With("run", o.plan.RunID(), "cluster", o.plan.Cluster)
	if failed {
		log.Error("a run ended early", "error", err)
	}
	stopped := o.stopped.Load()
	if o.installer.own && err != nil && !failed { // no daemon continues the interrupted run of a command
		o.stopped.Store(true)
	}
	o.installer.backoffs.note(o.plan.Cluster, failed)
	if stopped { // the run may not have been in the store yet when it was stopped
		if err := o.recordStop(); err != nil {
			log.Error("the stop of a run could not be stored, so the daemon may resume it", "error", err)
		}
	}
}

// recordStop implements resumable. If the run is not in the store yet, or has ended there, it needs no mark.
func (o *installOp) recordStop() error {
	o.stopped.Store(true)
	if err := o.installer.opts.Store.SetMarks(o.marks); err != nil {
		return err
	}
	err := o.installer.opts.Store.StopRun(o.plan.Cluster, o.installer.opts.Site, o.plan.RunID())
	if errors.Is(err, store.ErrNoRun) {
		return nil
	}
	return err
}

// summarize implements resumable.
func (o *installOp) summarize(past *store.Past, interrupted bool) bool {
	past.Failed, past.Held = len(o.summary.Failed), len(o.summary.Held)
	return !interrupted || o.stopped.Load()
}

// newJob returns the job of the installation. ctx is that of the job.
func (o *installOp) newJob(ctx context.Context) *job {
	return &job{
		op: o,
		begun: func() {
			if len(o.plan.Bootstrap) > 0 {
				o.installer.inventory.pinned(ctx) // a step's program runs in the checkout
			}
		},
		concluded: func() {
			o.installer.events.published(store.Event{})
			o.installer.departuresSeen.Store(nil)
			o.l.wake()
		},
	}
}

// Start executes the plan that a person has seen and confirmed by its digest. If the plan is different
// now, nothing is started, and the error has the new plan.
func (d *Daemon) Start(ctx context.Context, r api.RunRequest) (api.RunInfo, error) {
	if plan, shown := d.plans.findPlan(r.Digest, d.inventory.newestGeneration()); shown && d.own { // a command shows the progress of its downloads before it shows the run
		if err := cmp.Or(d.host.Prepare(ctx, plan), ctx.Err()); err != nil {
			return api.RunInfo{}, err
		}
	}
	op := &installOp{installer: d.installer, by: api.Caller(ctx), request: &r}
	op.makePlan = func(ctx context.Context) (install.Plan, error) {
		if plan, shown := d.plans.findPlan(r.Digest, d.inventory.newestGeneration()); shown {
			return plan, nil
		}
		plan, g, err := d.installer.planInstall(ctx, r)
		if err == nil { // the operator may confirm this one next
			d.plans.keepPlan(plan, g)
		}
		return plan, err
	}
	j, err := d.runner.submit(ctx, r.Digest, func(running context.Context, l *leading) (*job, error) {
		op.l = l
		return op.newJob(running), nil
	})
	if err != nil {
		return api.RunInfo{}, err
	}
	return d.installer.info(typedJob[*installOp]{j, op})
}

// launch starts a run that the daemon has planned by itself.
func (in *installer) launch(l *leading, plan install.Plan, by string, automatic bool, marks map[string]string) (j *job, err error) {
	ctx, cancel := context.WithCancel(l.ctx)
	op := &installOp{installer: in, l: l, by: by, marks: marks, makePlan: func(context.Context) (install.Plan, error) { return plan, nil }}
	j = op.newJob(ctx)
	j.cancel, j.automatic = cancel, automatic
	if j.planned, err = op.Plan(ctx); err != nil {
		cancel()
		return nil, err
	}
	return j, in.runner.start(ctx, l, j)
}
