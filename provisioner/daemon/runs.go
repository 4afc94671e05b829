package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// runJob is a run of this process.
type runJob struct {
	job
	plan    provisioner.Plan
	goals   map[string]provisioner.Goal // by the names of the nodes
	started time.Time
	// enlisted is closed by the first event of the run. From then on the boot services know its nodes.
	enlisted     chan struct{}
	enlistedOnce sync.Once
	stopped      bool // by a person
	// marks are for nodes that autoInstall installs. They are stored before any machine is touched.
	marks map[string]string

	// The following fields are valid when ended is closed.
	finished time.Time
	summary  provisioner.Summary
	err      error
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
	j, err := d.launch(l, plan, web.Caller(ctx), nil)
	if err != nil {
		return web.RunInfo{}, err
	}
	return d.info(j)
}

// launch starts a run.
func (d *Daemon) launch(l *leading, plan provisioner.Plan, by string, marks map[string]string) (*runJob, error) {
	ctx, cancel := context.WithCancel(l.ctx)
	j := &runJob{
		job:  job{id: plan.RunID(), cluster: plan.Cluster, by: by, cancel: cancel},
		plan: plan, marks: marks, started: time.Now(), enlisted: make(chan struct{}), goals: map[string]provisioner.Goal{},
	}
	for _, n := range plan.Nodes {
		j.goals[n.Node] = n.Until
		if n.Action != provisioner.ActionSkip {
			j.nodes = append(j.nodes, n.Node)
		}
	}
	var summary provisioner.Summary
	return j, d.start(l, &j.job, lifetime{
		occupy: func() *job { return d.occupyRun(j) },
		record: func() { d.keepPast(j.past(d.opts.Site, false)) },
		work: func() (err error) {
			summary, err = d.execute(ctx, l, j)
			return err
		},
		conclude: func(err error) {
			d.conclude(j, summary, err, err != nil && ctx.Err() == nil)
			d.published(store.Event{})
			l.wake()
		},
	})
}

func (d *Daemon) occupyRun(j *runJob) *job {
	if other := occupy(d.runs, j); other != nil {
		return other
	}
	if before := d.endedRuns[j.cluster]; before != nil && before.id == j.id {
		delete(d.endedRuns, j.cluster) // it continues
	}
	// The run changes the nodes, so the other plans of the cluster are outdated.
	d.shown = slices.DeleteFunc(d.shown, func(p shownPlan) bool { return p.plan.Cluster == j.cluster })
	return nil
}

func (d *Daemon) execute(ctx context.Context, l *leading, j *runJob) (provisioner.Summary, error) {
	d.pace.Forget(j.cluster) // an interruption is no part of the time that a machine needs
	if err := d.opts.Host.Prepare(ctx, j.plan); err != nil {
		return provisioner.Summary{}, err
	}
	if err := d.opts.Store.SetMarks(j.marks); err != nil {
		return provisioner.Summary{}, err
	}
	return l.controller.Run(ctx, j.plan)
}

// conclude stores how a run ended. failed is false if the run was only interrupted.
func (d *Daemon) conclude(j *runJob, summary provisioner.Summary, err error, failed bool) {
	if failed {
		d.opts.Log.Error("a run ended early", "run", j.id, "cluster", j.cluster, "error", err)
	}
	d.mu.Lock()
	stopped := j.stopped
	d.mu.Unlock()
	if stopped { // the run may not have been in the store yet when Stop marked it
		if errMark := d.markStopped(j); errMark != nil {
			d.opts.Log.Error("the stop of a run is not stored, so the daemon may continue it", "run", j.id, "error", errMark)
		}
	}
	d.mu.Lock()
	j.finished, j.summary, j.err = time.Now(), summary, err
	if d.own && err != nil && !failed {
		j.stopped = true // no daemon continues the interrupted run of a command
	}
	over := err == nil || failed || j.stopped // otherwise it continues, here or on another controller
	if over {
		d.endedRuns[j.cluster] = j
	}
	delete(d.runs, j.cluster)
	d.changes[j.cluster]++
	d.backoffs.note(j.cluster, failed)
	past := j.past(d.opts.Site, j.stopped)
	d.mu.Unlock()
	if over {
		d.keepPast(past)
	}
	close(j.ended)
}

// Stop ends a run or a removal so that it can be continued, and returns when it has ended. The daemon
// does not continue it without a request.
func (d *Daemon) Stop(ctx context.Context, cluster string) error {
	d.mu.Lock()
	run, removal := d.runs[cluster], d.removals[cluster]
	if run != nil {
		run.stopped = true
	}
	d.mu.Unlock()
	switch {
	case run != nil:
		if err := d.markStopped(run); err != nil {
			return err
		}
		return run.stop(ctx)
	case removal != nil && removal.active():
		return removal.stop(ctx)
	}
	return web.NotFound("no run of %s is active", cluster)
}

// markStopped stores that no daemon may start or continue the run without a request. If the run is not
// in the store yet, or has ended there, it needs no mark.
func (d *Daemon) markStopped(j *runJob) error {
	if err := d.opts.Store.SetMarks(j.marks); err != nil {
		return err
	}
	err := d.opts.Store.StopRun(j.cluster, d.opts.Site, j.id)
	if errors.Is(err, store.ErrNoRun) {
		return nil
	}
	return err
}

func (d *Daemon) hasRun(cluster string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.runs[cluster] != nil
}

// pauses reports whether the daemon waits after a failed run before it starts another one without a
// request.
func (d *Daemon) pauses(cluster string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.backoffs[cluster].until)
}
