package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/internal/fault"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// lane says which jobs exclude each other. A cluster has at most one active job in each lane.
type lane int

const (
	installs lane = iota
	rollouts
	removals
	restores
)

// job is an installation, a rollout, a removal or a restore that this process works on, or has worked on. It outlives the request
// that started it.
type job struct {
	lane
	past store.Past // its ID, cluster, kind and caller, and in the end its outcome
	// refused is true if it will only report why it cannot begin. It then has the ID of the unfinished rollout, whose history stays.
	refused bool
	// automatic is true if no person has requested it. A suspension forbids such a job.
	automatic bool
	nodes     []string // the nodes that it works on, if they are known
	after     uint64   // the number of the last event before the job
	cancel    context.CancelFunc
	ended     chan struct{} // closed at the end
	work      func(context.Context) error
	// begun is called before the work, and concluded after its end. Both may be nil.
	begun, concluded func()

	installation
	request web.UpgradeRequest
	stops   []string    // the versions on the way, with the target as the last one
	changes stopped     // what a stop or a failure of it suspends
	reboots rebootCount // zero unless it is automatic

	// The following fields are valid when ended is closed.
	outcome string
	err     error
	result  upgrade.Result
	remains string
}

// start is the only way in which a job begins. ctx must end with the lead of the site, and not with the request for the
// job. start calls j.cancel when the job has ended or cannot begin.
func (d *Daemon) start(ctx context.Context, l *leading, j *job) error {
	j.past.Site, j.past.Started, j.past.Outcome = d.opts.Site, time.Now(), store.PastRunning
	if err := d.register(l, j); err != nil {
		j.cancel()
		return err
	}
	if j.begun != nil {
		j.begun()
	}
	if !j.refused {
		first := j.past
		first.Commit, first.After = d.commitInUse(first.Cluster), j.after
		d.keepPast(first)
	}
	go func() {
		defer l.jobs.Done()
		defer j.cancel()
		d.conclude(ctx, j, surviving(func() error { return d.carryOut(ctx, j) }))
		if j.concluded != nil {
			j.concluded()
		}
	}()
	return nil
}

// carryOut does the work of a job that is registered. A suspension from before is found here, and a later one finds the job (I19).
func (d *Daemon) carryOut(ctx context.Context, j *job) error {
	if j.automatic {
		if err := d.refuseSuspended(j.past.Cluster); err != nil {
			j.cancel()
			return err
		}
	}
	err := j.work(ctx)
	d.suspendForFailure(ctx, j, err)
	return err
}

func (d *Daemon) register(l *leading, j *job) (err error) {
	if j.after, err = d.opts.Store.LastEvent(); err != nil {
		return err
	}
	j.ended = make(chan struct{})
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading != l {
		return refuseLost()
	}
	if other := d.active(j.lane, j.past.Cluster); other != nil {
		return web.BusyWith(other.busy())
	}
	if j.lane == installs { // it changes the nodes, so the other plans of the cluster are outdated
		d.shown = slices.DeleteFunc(d.shown, func(p shownPlan) bool { return p.plan.Cluster == j.past.Cluster })
	}
	d.jobs[j.past.ID] = j
	l.jobs.Add(1)
	return nil
}

// conclude stores how a job has ended. It replaces the ended job of its lane, for which a client may have waited until now.
func (d *Daemon) conclude(ctx context.Context, j *job, err error) {
	defer close(j.ended)
	past, cause := j.past, err
	if err != nil && ctx.Err() != nil {
		cause = errors.Join(ctx.Err(), err) // the error of a gRPC call does not wrap that of its context
	}
	past.Finished, past.Failed, past.Held = time.Now(), len(j.summary.Failed), len(j.summary.Held)
	for _, n := range j.result.Nodes {
		countGivenUp(&past, string(n.State))
	}
	past, outcome := withOutcome(past, cause)
	d.mu.Lock()
	j.past.Finished, j.outcome, j.err = past.Finished, outcome, err
	continues := j.lane == installs && err != nil && ctx.Err() != nil && !j.stopped // here or on another controller
	maps.DeleteFunc(d.jobs, func(_ string, o *job) bool {
		return o.lane == j.lane && o.past.Cluster == past.Cluster && (o == j) == continues
	})
	if j.lane != rollouts { // dropRequested counts a rollout
		d.changes[past.Cluster]++
	}
	d.mu.Unlock()
	if !continues && !j.refused {
		d.keepPast(past)
	}
}

// activeJobs returns the jobs of a lane that have not ended. The caller holds d.mu.
func (d *Daemon) activeJobs(l lane) []*job {
	return slices.DeleteFunc(slices.Collect(maps.Values(d.jobs)), func(j *job) bool { return j.lane != l || !j.active() })
}

// newestJobs returns the newest job of a lane for each cluster. The caller holds d.mu.
func (d *Daemon) newestJobs(l lane) map[string]*job {
	newest := map[string]*job{}
	for _, j := range d.jobs {
		if j.lane == l && (newest[j.past.Cluster] == nil || j.active()) {
			newest[j.past.Cluster] = j
		}
	}
	return newest
}

// active returns the job of a lane that works on a cluster, or nil. The caller holds d.mu.
func (d *Daemon) active(l lane, cluster string) *job {
	for _, j := range d.jobs {
		if j.lane == l && j.past.Cluster == cluster && j.active() {
			return j
		}
	}
	return nil
}

func (j *job) active() bool {
	select {
	case <-j.ended:
		return false
	default:
		return true
	}
}

// busy describes the job to a person who wants to start another one.
func (j *job) busy() web.Busy {
	return web.Busy{Run: j.past.ID, Cluster: j.past.Cluster, Nodes: j.nodes}
}

// stop interrupts the job and waits until it has ended.
func (j *job) stop(ctx context.Context) error {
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

// pinned returns the current generation. Its files stay until ctx ends, whatever is committed meanwhile.
func (d *Daemon) pinned(ctx context.Context) source.Generation {
	_, g := d.current()
	context.AfterFunc(ctx, g.Pin())
	return g
}

// outcomes says how a job with an error has ended, for the API and for the history. The first match counts. Every other
// error is a failure.
var outcomes = []struct {
	err           error
	outcome, past string
}{
	{context.Canceled, "", store.PastStopped}, // it was interrupted, and can be continued
	{upgrade.ErrClosed, web.UpgradeRefused, store.PastStopped},
	{upgrade.ErrWithdrawn, web.UpgradeRefused, store.PastStopped},
	{upgrade.ErrUnfinished, web.UpgradeRefused, store.PastFailed},
	{upgrade.ErrLocked, web.UpgradeRefused, store.PastFailed},
	{upgrade.ErrParked, web.UpgradeRefused, store.PastFailed},
	{upgrade.ErrFailed, web.UpgradeFailed, store.PastFailed},
	{upgrade.ErrHeld, web.UpgradeRefused, store.PastFailed},
}

// withOutcome decides how a job has ended.
func withOutcome(p store.Past, err error) (past store.Past, outcome string) {
	p.Outcome, outcome = store.PastFailed, web.UpgradeFailed
	if _, refused := errors.AsType[cluster.Refused](err); refused {
		outcome = web.UpgradeRefused
	} else if err == nil {
		outcome = web.UpgradeDone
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
	return p, outcome
}
