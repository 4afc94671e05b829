package daemon

import (
	"cmp"
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// jobRunner admits, starts and stops the jobs of every kind.
type jobRunner struct {
	*environment
	open        *openJobs
	inventory   *inventorySync
	leadership  *siteLeadership
	jobs        *jobTable
	plans       *planCache
	comparisons *comparisonCache
	history     *jobHistory
	leases      *leaseKeeper
	suspender   *suspender
}

// submit admits the job that an operator has confirmed. It plans the job again, and starts nothing if another state's daemon
// manages the cluster, another job conflicts, or the plan has another digest. build gets the context of the job, which
// outlives the request.
func (jr *jobRunner) submit(ctx context.Context, digest string, build func(running context.Context, l *leading) (*job, error)) (_ *job, err error) {
	l, err := jr.leadership.leader()
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(l.ctx)
	defer func() {
		if err != nil {
			cancel()
		}
	}()
	defer context.AfterFunc(ctx, cancel)() // only while the request waits
	j, err := build(running, l)
	if err == nil {
		j.cancel = cancel
		j.planned, err = j.op.Plan(running)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	if err := jr.leases.refuseManaged(ctx, j.planned); err != nil {
		return nil, err
	}
	if busy := jr.jobs.findConflict(j); busy != nil {
		return nil, busy
	}
	if j.digest != digest {
		return nil, cmp.Or(j.changed, errPlanChanged())
	}
	return j, jr.start(running, l, j)
}

func errPlanChanged() error {
	return &api.Error{Code: api.CodePlanChanged, Message: "the plan has changed since it was confirmed; nothing was touched", Hint: "review the plan again"}
}

func errNoDigest() error {
	return api.Invalid(errors.New("the request has no digest"), "request a plan first, and send its digest")
}

// errRefusedSince returns the answer to a confirmed request whose plan has refusals now, or nil.
func errRefusedSince(refusals []api.Obstacle) error {
	if len(refusals) == 0 {
		return nil
	}
	return &api.Error{Code: api.CodePlanChanged, Message: "refused, and nothing was touched: " + refusals[0].Text, Hint: refusals[0].Hint}
}

func busyObstacle(busy *api.Error) api.Obstacle {
	return api.Obstacle{Code: string(finding.CodeBusy), Text: busy.Message, Hint: busy.Hint}
}

// preview plans an operation for an operator. busy is the answer that submit would give because of another job, or nil.
// A command that is going to submit the job is refused here already if another state manages the cluster.
func (jr *jobRunner) preview(ctx context.Context, cluster string, op operation) (busy *api.Error, err error) {
	jr.leases.lookUpControllers(cluster) // beside the plan, so that a cluster that is down costs no time of its own
	ctx, end := memo.Share(ctx)
	defer end()
	j := &job{op: op}
	if j.planned, err = op.Plan(ctx); err != nil {
		return nil, err
	}
	if err := jr.leases.refuseManaged(ctx, j.planned); err != nil {
		return nil, err
	}
	return jr.jobs.findConflict(j), nil
}

// busy describes the job to an operator who wants to start another one.
func (j *job) busy() *api.Error {
	return api.BusyWith(api.Busy{Run: j.past.ID, Cluster: j.past.Cluster, Nodes: j.nodes, Kind: j.past.What()})
}

// register adds a job, unless the leadership has ended or another job conflicts.
func (jr *jobRunner) register(l *leading, j *job) (err error) {
	if j.after, err = jr.opts.Store.LastEvent(); err != nil {
		return err
	}
	j.ended = make(chan struct{})
	return jr.leadership.whileLeading(l, func() error {
		if err := jr.jobs.addJob(j); err != nil {
			return err
		}
		jr.plans.forgetCluster(j.past.Cluster) // the job changes nodes, so they are outdated
		l.jobs.Add(1)
		return nil
	})
}
