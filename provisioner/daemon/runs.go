package daemon

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// installation is the part of a job that only installations have.
type installation struct {
	plan  provisioner.Plan
	goals map[string]provisioner.Goal // by the names of the nodes
	// enlisted is closed by the first event of the run. From then on the boot services know its nodes.
	enlisted     chan struct{}
	enlistedOnce sync.Once
	stopped      bool // by a person
	// marks are for nodes that autoInstall installs. They are stored before any machine is touched.
	marks   map[string]string
	summary provisioner.Summary // valid when the job has ended
}

// Start executes the plan that a person has seen and confirmed by its digest. If the plan is different
// now, nothing is started, and the error has the new plan.
func (d *Daemon) Start(ctx context.Context, r web.RunRequest) (web.RunInfo, error) {
	l, err := d.leader()
	if err != nil {
		return web.RunInfo{}, err
	}
	plan, err := d.confirmedPlan(ctx, r)
	if err != nil {
		return web.RunInfo{}, err
	}
	if d.own { // a command shows the progress of its downloads before it shows the run
		if err := cmp.Or(d.opts.Host.Prepare(ctx, plan), ctx.Err()); err != nil {
			return web.RunInfo{}, err
		}
	}
	j, err := d.launch(l, plan, web.Caller(ctx), false, nil)
	if err != nil {
		return web.RunInfo{}, err
	}
	return d.info(j)
}

// launch starts a run.
func (d *Daemon) launch(l *leading, plan provisioner.Plan, by string, automatic bool, marks map[string]string) (*job, error) {
	ctx, cancel := context.WithCancel(l.ctx)
	j := &job{
		lane: installs, past: store.Past{ID: plan.RunID(), Cluster: plan.Cluster, By: by}, cancel: cancel, automatic: automatic,
		installation: installation{plan: plan, marks: marks, enlisted: make(chan struct{}), goals: map[string]provisioner.Goal{}},
	}
	if len(plan.Bootstrap) > 0 {
		d.pinned(ctx) // a step's program runs in the checkout
	}
	for _, n := range plan.Nodes {
		j.goals[n.Node] = n.Until
		if n.Action != provisioner.ActionSkip {
			j.nodes = append(j.nodes, n.Node)
			j.past.Nodes, j.past.Target = len(j.nodes), string(n.Until) // without a requested goal, any node's will do
		}
	}
	j.work = func(ctx context.Context) error {
		err := surviving(func() error { return d.execute(ctx, l, j) })
		d.settleRun(j, err, err != nil && ctx.Err() == nil)
		return err
	}
	j.concluded = func() {
		d.published(store.Event{})
		l.wake()
	}
	return j, d.start(ctx, l, j)
}

func (d *Daemon) execute(ctx context.Context, l *leading, j *job) (err error) {
	d.pace.Forget(j.past.Cluster) // an interruption is no part of the time that a machine needs
	if err := d.opts.Host.Prepare(ctx, j.plan); err != nil {
		return err
	}
	if err := d.opts.Store.SetMarks(j.marks); err != nil {
		return err
	}
	j.summary, err = l.controller.Run(ctx, j.plan)
	return err
}

// settleRun decides whether and when a run is continued. failed is false if it was only interrupted.
func (d *Daemon) settleRun(j *job, err error, failed bool) {
	if failed {
		d.opts.Log.Error("a run ended early", "run", j.past.ID, "cluster", j.past.Cluster, "error", err)
	}
	d.mu.Lock()
	stopped := j.stopped
	j.stopped = stopped || d.own && err != nil && !failed // no daemon continues the interrupted run of a command
	d.backoffs.note(j.past.Cluster, failed)
	d.mu.Unlock()
	if stopped { // the run may not have been in the store yet when Stop marked it
		if err := d.markStopped(j); err != nil {
			d.opts.Log.Error("the stop of a run could not be stored, so the daemon may resume it", "run", j.past.ID, "error", err)
		}
	}
}

// Stop ends a run or a removal so that it can be continued, and returns when it has ended. The daemon
// does not continue it without a request. It suspends the cluster even if nothing runs.
func (d *Daemon) Stop(ctx context.Context, cluster string) error {
	d.mu.Lock()
	run, removal, restore := d.active(installs, cluster), d.active(removals, cluster), d.active(restores, cluster)
	if run != nil {
		run.stopped = true
	}
	rollsOut := d.active(rollouts, cluster) != nil || d.requested[cluster] != nil
	d.mu.Unlock()
	if j := cmp.Or(restore, run, removal); j != nil {
		err := d.suspendFor(ctx, store.SuspendedByStop, cluster, stopped{})
		if j == run {
			err = errors.Join(err, d.markStopped(run))
		}
		return errors.Join(err, j.stop(ctx))
	}
	if !rollsOut { // a rollout is left to StopUpgrade
		if err := d.StopUpgrade(ctx, cluster); !errors.Is(err, web.ErrNotFound) {
			return err
		}
	}
	return web.NotFound("no run of %s is active", cluster)
}

// markStopped stores that no daemon may start or continue the run without a request. If the run is not
// in the store yet, or has ended there, it needs no mark.
func (d *Daemon) markStopped(j *job) error {
	if err := d.opts.Store.SetMarks(j.marks); err != nil {
		return err
	}
	err := d.opts.Store.StopRun(j.past.Cluster, d.opts.Site, j.past.ID)
	if errors.Is(err, store.ErrNoRun) {
		return nil
	}
	return err
}

func (d *Daemon) hasRun(cluster string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.active(installs, cluster) != nil
}

// pauses reports whether the daemon waits after a failed run before it starts another one without a
// request.
func (d *Daemon) pauses(cluster string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.backoffs[cluster].until)
}
