package daemon

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// operation is the work of a job. Installation, rollout, removal and restore each have an adapter. A value serves one job.
type operation interface {
	// Plan changes nothing.
	Plan(ctx context.Context) (planned, error)
	// Run executes that plan.
	Run(ctx context.Context) error
}

// resumable is an operation that a daemon continues by itself, and that therefore stores more than its history.
type resumable interface {
	// recordStop stores that an operator has stopped it.
	recordStop() error
	// summarize adds its result to its entry in the history. It returns false if it has only been interrupted, and goes on here
	// or on another controller.
	summarize(past *store.Past, interrupted bool) (final bool)
}

// planned is what the daemon needs to know about the plan of any operation.
type planned struct {
	// past has its ID, cluster, kind, target and caller.
	past   store.Past
	digest string
	// changed is the answer to a request with another digest. It may be nil.
	changed error
	// nodes are those that it works on, if they are known.
	nodes []string
	// touches are the nodes that it would change. Without any, it changes the cluster as a whole, unless it is passive.
	touches []string
	passive bool
	// changes is what a stop or a failure suspends.
	changes stopped
	// claimsNothing lets it run beside a job of another kind, and preempts lets it interrupt automatic jobs.
	claimsNothing, preempts bool
	// refused is true if it will only report why it cannot begin. It then has the ID of the unfinished rollout, whose history stays.
	refused bool
}

// job is an operation that this process works on, or has worked on. It outlives the request that started it.
type job struct {
	op operation
	planned
	// automatic is true if no person has requested it. A suspension forbids such a job.
	automatic bool
	after     uint64 // the number of the last event before the job
	cancel    context.CancelFunc
	ended     chan struct{} // closed at the end
	// begun is called before the work, and concluded after its end. Both may be nil.
	begun, concluded func()

	// The following fields are valid when ended is closed.
	finished time.Time
	outcome  string
	err      error
}

// start is the only way in which a planned job begins. ctx must end with the lead of the site, and not with the request for the
// job. start calls j.cancel when the job has ended or cannot begin.
func (jr *jobRunner) start(ctx context.Context, l *leading, j *job) error {
	j.past.Site, j.past.Started, j.past.Outcome = jr.opts.Site, time.Now(), store.PastRunning
	if err := jr.register(l, j); err != nil {
		j.cancel()
		return err
	}
	errOpen := jr.open.openJob(j)
	if j.begun != nil {
		j.begun()
	}
	if !j.refused {
		first := j.past
		first.Commit, first.After = jr.inventory.commitInUse(first.Cluster), j.after
		jr.history.keepPast(first)
	}
	go func() {
		defer l.jobs.Done()
		defer j.cancel()
		err := errOpen
		if err == nil {
			err = surviving(func() error { return jr.carryOut(ctx, j) })
		}
		if err == nil {
			jr.closeFulfilled(ctx, l, j)
		}
		jr.conclude(ctx, j, err)
		if j.concluded != nil {
			j.concluded()
		}
	}()
	return nil
}

// carryOut does the work of a job that is registered. A suspension from before is found here, and a later one finds the job (I19).
func (jr *jobRunner) carryOut(ctx context.Context, j *job) error {
	if j.automatic {
		work := api.UpgradeRequest{Cluster: j.past.Cluster}
		if o, isRollout := j.op.(*rolloutOp); isRollout {
			work = o.request
		}

		if err := jr.suspender.refuseAutomatic(work); err != nil {
			j.cancel()
			return err
		}
	}
	return j.op.Run(ctx)
}

// closeFulfilled comes before the end of a job, because a command exits then.
func (jr *jobRunner) closeFulfilled(ctx context.Context, l *leading, j *job) {
	if err := surviving(func() error { return jr.open.closeFulfilled(ctx, l, j) }); err != nil {
		jr.opts.Log.Warn("an open rollout could not be compared with its nodes, so it stays open", "cluster", j.past.Cluster, "error", err)
	}
}

// conclude stores how a job has ended.
func (jr *jobRunner) conclude(ctx context.Context, j *job, err error) {
	defer close(j.ended)
	// The suspension after a failure also cancels the automatic job that has failed.
	past, cause, interrupted := j.past, err, err != nil && ctx.Err() != nil && !errors.Is(err, rollout.ErrFailed)
	if interrupted {
		cause = errors.Join(ctx.Err(), err) // the error of a gRPC call does not wrap that of its context
	}
	jr.open.settleJob(j, ending{err: err, interrupted: interrupted})
	final := true
	if r, ok := j.op.(resumable); ok {
		final = r.summarize(&past, interrupted)
	}
	past.Finished = time.Now()
	past, j.outcome = withOutcome(past, cause)
	j.finished = past.Finished
	j.err = err
	if !is[*rolloutOp](j) { // dropRequested counts a rollout
		jr.comparisons.compareSoon(past.Cluster)
	}
	jr.jobs.retireJob(j, final)
	if final && !j.refused {
		jr.history.keepPast(past)
	}
}

// is reports whether the operation of a job has a type.
func is[T operation](j *job) bool {
	_, ok := j.op.(T)
	return ok
}

func (j *job) sameKind(other *job) bool { return reflect.TypeOf(j.op) == reflect.TypeOf(other.op) }

func (j *job) active() bool {
	select {
	case <-j.ended:
		return false
	default:
		return true
	}
}

// interrupt cancels the job and waits until it has ended.
func (j *job) interrupt(ctx context.Context) error {
	j.cancel()
	select {
	case <-j.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// surviving turns a panic of a job into its error, so that the boot services keep answering.
func surviving(work func() error) (err error) {
	defer fault.Recover(&err)
	return work()
}

// outcomes says how a job with an error has ended, for the API and for the history. The first match counts. Every other
// error is a failure.
var outcomes = []struct {
	err           error
	outcome, past string
}{
	{context.Canceled, "", store.PastStopped}, // it was interrupted, and can be continued
	{rollout.ErrClosed, api.UpgradeRefused, store.PastStopped},
	{rollout.ErrWithdrawn, api.UpgradeRefused, store.PastStopped},
	{rollout.ErrUnfinished, api.UpgradeRefused, store.PastFailed},
	{workloads.ErrLocked, api.UpgradeRefused, store.PastFailed},
	{rollout.ErrParked, api.UpgradeRefused, store.PastFailed},
	{rollout.ErrFailed, api.UpgradeFailed, store.PastFailed},
	{rollout.ErrHeld, api.UpgradeRefused, store.PastFailed},
}

// withOutcome decides how a job has ended.
func withOutcome(p store.Past, err error) (past store.Past, outcome string) {
	p.Outcome, outcome = store.PastFailed, api.UpgradeFailed
	if _, refused := errors.AsType[live.Refused](err); refused {
		outcome = api.UpgradeRefused
	} else if err == nil {
		outcome = api.UpgradeDone
	}
	if err == nil && p.Failed+p.Held == 0 {
		p.Outcome = store.PastDone
	}
	for _, o := range outcomes {
		if errors.Is(err, o.err) {
			p.Outcome, outcome = o.past, o.outcome
			break
		}
	}
	if err != nil && p.Outcome == store.PastFailed {
		p.Error = err.Error()
	}
	if p.Failed > 0 && errors.Is(err, rollout.ErrWithdrawn) { // it has ended for good, and its error is still that of the node
		p.Outcome = store.PastFailed
	}
	return p, outcome
}
